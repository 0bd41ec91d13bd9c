package main

import (
	"maps"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/s3mock"
)

// mockS3 points the commands of a stand at a mock on loopback.
func (s *stand) mockS3(p s3mock.Profile) *s3mock.Server {
	m := s3mock.New(p)
	server := httptest.NewServer(m)
	s.t.Cleanup(server.Close)
	maps.Copy(s.env, s3mock.Env(server.URL))
	return m
}

const mockFolder = "s3://" + s3mock.Bucket + "/shop/"

func TestBackupsAtEachProvider(t *testing.T) {
	for _, p := range s3mock.Profiles() {
		t.Run(p.Name, func(t *testing.T) {
			s := newStand(t)
			s.mockS3(p)
			s.backup(0, "has 2 groups", "create", mockFolder+"monday.backup")
			s.backup(0, "did not change", "create", "--since", mockFolder, mockFolder+"tuesday.backup")
			s.backup(0, "2 groups restored", "restore", mockFolder)
		})
	}
}

func TestUnreadableBackupsInAFolder(t *testing.T) {
	s := newStand(t)
	m := s.mockS3(s3mock.AmazonS3)
	s.backup(0, "has 2 groups", "create", mockFolder+"20260301T000000Z-a.backup")
	good := m.Objects()["shop/20260301T000000Z-a.backup"]
	m.Put("shop/20260101T000000Z-a.backup", s3mock.Object{Data: good.Data, Archived: true, Modified: good.Modified.Add(time.Hour)}) // it was copied here
	m.Put("shop/20260201T000000.000Z.backup", s3mock.Object{Modified: good.Modified})
	m.Put("shop/zero.backup", s3mock.Object{Modified: good.Modified.Add(-time.Hour)})
	s.backup(0, "warning: 3 older backups cannot be read", "verify", mockFolder)
	s.backup(0, "the object is archived", "restore", mockFolder)
	s.backup(0, "did not change", "create", "--since", mockFolder, "-")

	for name, newest := range map[string]s3mock.Object{
		"20260401T000000Z-a.backup": {Data: good.Data, Archived: true},
		"20260501T000000Z-a.backup": {},
		"by-hand.backup":            {Modified: good.Modified.Add(time.Hour)},
		"cut-off.backup":            {Data: good.Data[:len(good.Data)-10], Modified: good.Modified.Add(time.Hour)},
	} {
		m := s.mockS3(s3mock.AmazonS3)
		m.Put("shop/20260301T000000Z-a.backup", good)
		m.Put("shop/"+name, newest)
		for _, command := range [][]string{{"verify"}, {"restore"}, {"inspect"}, {"create", "-", "--since"}} {
			s.backup(exitUnhealthy, mockFolder+"20260301T000000Z-a.backup", append(command, mockFolder)...)
		}
	}
}
