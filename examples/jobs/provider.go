package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

var errDeclined = errors.New("the card was declined")

// A provider stands in for a payment service. Like a real one, it answers a repeated idempotency key from its records.
type provider struct {
	mu       sync.Mutex
	receipts map[string]string // by idempotency key; empty if the card was declined
	charges  int
}

var payments = newProvider()

func newProvider() *provider { return &provider{receipts: make(map[string]string)} }

// Charge returns a receipt. It declines the card 0000.
func (p *provider) Charge(_ context.Context, idempotencyKey, card string, cents int) (string, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	receipt, known := p.receipts[idempotencyKey]
	if !known && card != "0000" {
		p.charges++
		receipt = fmt.Sprintf("no. %d for %d cents", p.charges, cents)
	}
	p.receipts[idempotencyKey] = receipt
	if receipt == "" {
		return "", errDeclined
	}
	return receipt, nil
}
