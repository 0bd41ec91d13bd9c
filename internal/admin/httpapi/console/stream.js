// Follows questions to the node: one connection for the whole page.

import { setClock } from './words.js';

const silence = 8000; // milliseconds without a sign of life after which the connection counts as lost

// Stream keeps the answers to the questions that the page shows. Whenever they or the state of the connection change, it calls changed.
export class Stream {
  answers = {}; // by question: {answer} or {error}
  heard = 0; // when the node was last heard; 0 before that
  role = null; // what the token allows, if there is one
  seesStates = false; // the caller may read the states of groups
  failure = null; // why there is no connection: {error, remedy, status}
  #questions = '';
  #abort = null;
  #timer = 0;

  constructor(changed, token) {
    this.changed = changed;
    this.token = token;
    document.addEventListener('visibilitychange', () => this.#connect()); // a hidden page costs the node nothing
  }

  // follow replaces the questions.
  follow(questions) {
    const query = questions.map((question) => `ask=${encodeURIComponent(question)}`).join('&');
    if (query === this.#questions) return;
    this.#questions = query;
    for (const question of Object.keys(this.answers)) if (!questions.includes(question)) delete this.answers[question];
    this.#connect();
  }

  reconnect() {
    this.#connect();
  }

  get live() {
    return !this.failure && this.heard > 0 && Date.now() - this.heard < silence;
  }

  async #connect() {
    this.#abort?.abort();
    this.#abort = null;
    clearTimeout(this.#timer);
    if (document.hidden) return;
    const abort = new AbortController();
    this.#abort = abort;
    let watchdog;
    const alive = () => {
      this.heard = Date.now();
      clearTimeout(watchdog);
      watchdog = setTimeout(() => abort.abort(new Error('the node does not answer')), silence);
    };
    try {
      watchdog = setTimeout(() => abort.abort(new Error('the node does not answer')), silence);
      const headers = this.token() ? { Authorization: `Bearer ${this.token()}` } : {};
      const response = await fetch(new URL(`../v1/follow?${this.#questions}`, import.meta.url), { headers, signal: abort.signal });
      if (!response.ok) {
        const reason = await response.json().catch(() => ({ error: `a proxy answers with the status ${response.status}` }));
        throw Object.assign(new Error(reason.error), { remedy: reason.remedy, status: response.status });
      }
      this.role = response.headers.get('Raftfleet-Role');
      this.seesStates = response.headers.get('Raftfleet-Sees') === 'states';
      setClock(response.headers.get('Date'));
      await this.#read(response.body, alive);
      throw new Error('the node closed the connection');
    } catch (error) {
      if (this.#abort !== abort) return; // replaced by another connection
      const reason = abort.signal.aborted ? abort.signal.reason : error;
      this.failure = { error: reason instanceof TypeError ? 'the node cannot be reached' : reason.message, remedy: reason.remedy, status: reason.status };
      this.#timer = setTimeout(() => this.#connect(), 1000);
      this.changed();
    } finally {
      clearTimeout(watchdog);
    }
  }

  async #read(body, alive) {
    const reader = body.pipeThrough(new TextDecoderStream()).getReader();
    let text = '';
    for (;;) {
      const { value, done } = await reader.read();
      if (done) return;
      alive();
      text += value;
      const events = text.split('\n\n');
      text = events.pop();
      const news = events.filter((event) => event.startsWith('data: ')).map((event) => JSON.parse(event.slice(6)));
      const back = this.failure;
      this.failure = null;
      if (news.length) Object.assign(this.answers, ...news);
      if (news.length || back) this.changed();
    }
  }
}
