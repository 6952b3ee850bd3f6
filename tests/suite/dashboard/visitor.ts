import assert from "node:assert/strict";
import type { Outbox } from "../../../mod.ts";
import { clientOf } from "./fixture.ts";

/** Follows links and submits forms as a browser would. Each request goes to a new dashboard, as to another replica. */
export class Visitor {
  /** The queries of all requests, without `?page=`. */
  readonly history: string[] = [];
  readonly #outbox: Outbox;
  #cookie = "";
  #markup = "";

  constructor(outbox: Outbox) {
    this.#outbox = outbox;
  }

  /** The current page's content without its tags. */
  get text(): string {
    return this.#markup.replaceAll(/(<[^>]*>|\s)+/g, " ");
  }

  /** Opens a page, and returns its text. */
  async open(query: string, status = 200): Promise<string> {
    return await this.#show(await this.#request(query), status);
  }

  reload(): Promise<string> {
    return this.open(this.history.at(-1)!);
  }

  /** Follows the first link with this label. */
  follow(label: string): Promise<string> {
    const link = [...this.#markup.matchAll(/href="([^"]*)"[^>]*>([^<]*)<\/a>/g)].find(([, , text]) => text === label);
    assert.ok(link, `No link "${label}" in: ${this.text}`);
    return this.open(queryOf(link[1]!));
  }

  /** Submits the page's form, which must answer with a redirect. */
  submit(typed: Readonly<Record<string, string>> = {}): Promise<string> {
    return this.form(typed)();
  }

  /** Returns a function that submits the page's form, even after the visitor has moved on. */
  form(typed: Readonly<Record<string, string>> = {}): () => Promise<string> {
    const [, action] = /method="post" action="([^"]*)"/.exec(this.#markup) ?? [];
    assert.ok(action && this.#markup.includes("<button"), `Nothing to submit in: ${this.text}`);
    const hidden = this.#markup.matchAll(/type="hidden" name="(\w+)" value="([^"]*)"/g);
    const body = new URLSearchParams([
      ...[...hidden].map(([, name, value]) => [name!, value!]),
      ...Object.entries(typed),
    ]);
    return async () => {
      const response = await this.#request(queryOf(action), String(body));
      assert.equal(response.status, 303, await response.clone().text());
      return await this.#show(response, 200);
    };
  }

  async #request(query: string, body?: string): Promise<Response> {
    this.history.push(query);
    const { get, post } = clientOf(this.#outbox, { authorize: () => ({ actor: "ops" }) });
    const headers = { origin: "http://localhost", cookie: this.#cookie };
    const response = await (body === undefined ? get(query, headers) : post(query, body, headers));
    this.#cookie = response.headers.get("set-cookie")?.split(";")[0] ?? this.#cookie;
    return response;
  }

  async #show(response: Response, status: number): Promise<string> {
    const location = response.headers.get("location");
    if (location !== null) return await this.open(queryOf(location), status);
    this.#markup = (await response.text()).split("<main")[1]!.replace(/^[^>]*>/, "");
    assert.equal(response.status, status, this.text);
    return this.text;
  }
}

function queryOf(url: string): string {
  return url.replaceAll("&amp;", "&").replace("?page=", "");
}
