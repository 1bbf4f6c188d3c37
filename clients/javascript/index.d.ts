export interface Options {
  /** Milliseconds for one request with all its repetitions. Without it, a request takes as long as a node runs it, and 30 s limit its other waits. */
  timeout?: number;
  /** Sends one attempt. The default is the global `fetch`. */
  fetch?: typeof fetch;
  /** Uses the first URL in place of the leader. After that node has failed, the others serve for a minute. */
  preferFirst?: boolean;
}

/** Returns a `fetch` for `createClient()` of `@libsql/client`. `urls` names the nodes, as an array or with commas. */
export function clusterFetch(urls: string | readonly string[], options?: Options): typeof fetch;
