/**
 * A client of Synod nodes, for browsers and for Node.
 *
 * @module synod-client
 */
export type Problem = {
    severity: string;
    file: string;
    line: number;
    column: number;
    text: string;
};
export type Staleness = {
    stale_ms?: number;
    agent_behind?: boolean;
};
export type Answer = Staleness & {
    text: string;
    bindings: Record<string, any>;
    residuals?: string[];
};
export type End = Staleness & {
    succeeded: boolean;
    more: boolean;
    index?: number;
    has_written?: boolean;
};
/** The URL of a node, or those of several members of a space: a list, or one string with commas. */
export type Urls = string | URL | (string | URL)[];
/** A function is called for each request and connection, so it can renew a JWT. A call or stream stays with the user who began it. */
export type Token = string | (() => string | Promise<string>);
export type LiveChange<T = Answer> = {
    index?: number;
    added: T[];
    removed: T[];
    error?: SynodError;
};
export type Fact = {
    text: string;
    args: any[];
};
export type Facts = {
    facts: Fact[];
    more: boolean;
    is_known: boolean;
    index: number;
    stale_ms?: number;
};
export type FactChange = {
    event: 'asserted' | 'retracted';
    index: number;
    n: number;
    by: string;
    fact: string;
};
export type Command = {
    index: number;
    time: string;
    micros: number;
    kind: string;
    [more: string]: any;
};
export type Message = {
    event: 'message';
    topic: string;
    from: string;
    node: string;
    /** The id of the peer that has signed it, unless that is the node or a member of the space. Its names prove nothing. */
    stranger?: string;
    term: string;
};
export type Missed = {
    event: 'missed';
    messages: number;
};
export type Committed = {
    outcome: 'committed';
    index: number;
    reply?: Reply;
};
export type Wait = {
    agent?: string;
    timeout_ms?: number;
};
export type Reply = {
    status: 'replied' | 'handled' | 'refused' | 'failed' | 'unhandled' | 'pending' | 'unknown';
    agent?: string;
    text: string;
    value?: Answer['bindings'][string];
    letter?: boolean;
};
export type Result = End & {
    answers: Answer[];
    output?: string;
    is_repeat?: boolean;
};
export type Once = {
    session: number;
    seq: number;
    proof?: string;
};
export type Stoppable = {
    signal?: AbortSignal;
};
export type Bindings = Record<string, string | number>;
export type GoalOptions = Stoppable & {
    agent?: string;
    space?: string;
    bindings?: Bindings;
};
export type QueryOptions = GoalOptions & {
    limit?: number;
    min_index?: number;
    as_of?: number;
    read_only?: boolean;
    output?: (text: string) => void;
};
export type FactsOptions = Stoppable & {
    space?: string;
    limit?: number;
    min_index?: number;
    local?: boolean;
};
export type BroadcastOptions = Stoppable & {
    wait?: boolean | Wait;
    space?: string;
    bindings?: Bindings;
    once?: Once | false;
};
export type TransactOptions = GoalOptions & {
    limit?: number;
    min_index?: number;
    once?: Once | false;
};
export type ChangesOptions = Stoppable & {
    space?: string;
    predicate?: string;
    after?: number;
};
export type LogOptions = Stoppable & {
    space?: string;
    from?: number;
    to?: number;
    since?: string;
    until?: string;
    agent?: string;
    functor?: string;
    call?: string;
    caller?: string;
    fact?: string;
    follow?: boolean;
    onresume?: () => Promise<void>;
};
export type Options = {
    /**
     * What events have as their `From`.
     */
    label?: string;
    /**
     * For how many milliseconds a write is waited for, and sent again while its outcome is unknown.
     * They count from the end of the write before it. `live` and `subscribe` wait as long for their beginning.
     */
    patience?: number;
    /**
     * The class for WebSockets, or `null` to do without.
     */
    WebSocket?: any;
    fetch?: typeof globalThis.fetch;
    /**
     * Is told of stale answers and the like, in place of `console.warn`.
     */
    onwarning?: (warning: SynodError) => void;
};
export type Request = {
    method: 'GET' | 'POST';
    path: string;
    body?: object;
    /** In place of `body`: the inputs of a typed export, as text. */
    json?: string;
    /** Whether large integers in the answer become `BigInt`. */
    isExact?: boolean;
    /** Its `Idempotency-Key`. */
    key?: string;
    /** For how many seconds the node is to wait for a result. */
    wait?: number;
};
/** An error of the API, or `unreachable`, `closed`, `unknown`, `other_log`, `other_user` or `no_token` from the client itself. */
export declare class SynodError extends Error {
    /** What programs should look at; docs/reference/api.md lists the codes. */
    code: string;
    /** What tells errors of one code apart, if anything does. */
    reason: string | undefined;
    /** What has gone wrong and where, in several lines for people, if the node has told that. */
    report: string | undefined;
    /** The argument of `refuse/1`, if that is a JSON object or array. */
    data: unknown;
    /** What is wrong in a text. @type {Problem[]} */
    problems: Problem[];
    /** The HTTP status, if the node has answered. */
    status: number | undefined;
    /** The transaction whose outcome is unknown, for `outcome`. */
    id: string | undefined;
    /** Its number, to send it again. */
    once: Once | undefined;
    /** The key of a call by `rpc`, to send it again. */
    key: string | undefined;
    /** From `waitRpc`: the answer of the call, if that has committed. */
    started: any;
    /** From `waitRpc`: what to wait for again. */
    pending: { name: string; inputs: object } | undefined;
    /** With the code `event`: what has become of the event. */
    reply: Reply | undefined;
    /** With the code `event`: where the event is committed. */
    index: number | undefined;
    /**
     * @param {{ code: string, message: string, report?: string, reason?: string, data?: unknown, problems?: Problem[], id?: string, once?: Once }} body
     * @param {{ status?: number, cause?: unknown }} [more]
     */
    constructor(body: {
        code: string;
        message: string;
        report?: string;
        reason?: string;
        problems?: Problem[];
        id?: string;
        once?: Once;
    }, { status, cause }?: {
        status?: number;
        cause?: unknown;
    });
}
/**
 * Writes a term with text and numbers of a program, for what has no `bindings`: patterns of facts, and messages. Text
 * becomes a string, whatever it contains.
 *
 * @example await synod.publish('chat', term`said(${name}, ${text})`);
 * @param {TemplateStringsArray} parts
 * @param {(string | number | bigint)[]} values
 */
export declare function term(parts: TemplateStringsArray, ...values: (string | number | bigint)[]): string;
/**
 * Throws a TypeError unless all values are text or numbers. JSON would leave out `undefined`, and its variable would match anything.
 *
 * @param {Bindings} [bindings]
 */
export declare function checkBindings(bindings?: Bindings): void;
/** A node, as the holder of a token may use it. */
export declare class Synod {
    #private;
    /**
     * @param {Urls} url What `synod web url` prints.
     * @param {Token} token What `synod web token` prints.
     * @param {Options} [options]
     */
    constructor(url: Urls, token: Token, options?: Options);
    /**
     * Solves a goal. The answers come one by one, and the goal stops when the loop ends. The options are fields of
     * `POST /v1/query`, and `output` gets what the goal writes.
     *
     * @param {string} goal
     * @param {QueryOptions} [options]
     * @returns {AsyncGenerator<Answer, End, void>}
     */
    query(goal: string, { signal, output, ...rest }?: QueryOptions): AsyncGenerator<Answer, End, void>;
    /**
     * Follows the answers of a goal. The first change has all of them. After a break it tells only what is different.
     *
     * @param {string} goal
     * @param {GoalOptions} [options]
     * @returns {AsyncGenerator<LiveChange, void, void>}
     */
    live(goal: string, { signal, ...rest }?: GoalOptions): AsyncGenerator<LiveChange, void, void>;
    /**
     * Calls a typed export, and returns its answers. A write happens once for its `key`, which is a new one by default.
     * Integers beyond 2^53 are `BigInt`s, both ways.
     */
    rpc<T = any>(agent: string, name: string, inputs?: object, options?: Stoppable & { key?: string }): Promise<T[] & { readonly index: number }>;
    /**
     * Calls a typed export, and waits for its `result`, or for the first answers of a read. After `timeout` milliseconds it throws
     * the code `pending`. The answers and any error have `started` if the call has committed.
     */
    waitRpc<T = any>(agent: string, name: string, inputs?: object, options?: Stoppable & { key?: string; timeout?: number }): Promise<T[] & { readonly index: number; readonly started: any }>;
    /** Follows the answers of a typed export that only reads, as `live` does those of a goal. */
    liveRpc<T = any>(agent: string, name: string, inputs?: object, options?: Stoppable): AsyncGenerator<LiveChange<T>, void, void>;
    /**
     * Reads all facts that match, or the first `limit`, without an agent.
     *
     * @param {string} pattern
     * @param {FactsOptions} [options]
     * @returns {Promise<Facts>}
     */
    facts(pattern: string, { signal, ...rest }?: FactsOptions): Promise<Facts>;
    /**
     * Appends an event to a space, exactly once. With `wait` the result has the `reply` of its handler, and it is an
     * error with the code `event` unless one has committed.
     *
     * @param {string} term
     * @param {BroadcastOptions} [options]
     * @returns {Promise<Committed>}
     */
    broadcast(term: string, { signal, once, ...rest }?: BroadcastOptions): Promise<Committed>;
    /**
     * Runs a goal as a transaction that is committed at most once. Look at `succeeded`: a goal that fails has changed
     * nothing.
     *
     * @param {string} goal
     * @param {TransactOptions} [options]
     * @returns {Promise<Result>}
     */
    transact(goal: string, { signal, once, ...rest }?: TransactOptions): Promise<Result>;
    /**
     * Reserves a number for a write, which is its option `once`. A program that notes the number before it sends the
     * write can send it again after its own restart. Name the agent of a transaction, or the space of an event.
     *
     * @param {Stoppable & { agent?: string, space?: string }} [options]
     * @returns {Promise<Once>}
     */
    number({ signal, ...where }?: Stoppable & {
        agent?: string;
        space?: string;
    }): Promise<Once>;
    /**
     * The outcome of a write, by its number or by the `id` of an error. Only a number is never taken for somebody else's.
     *
     * @param {string | Once} id
     * @param {Stoppable & { space?: string }} [options]
     * @returns {Promise<Committed | { outcome: 'refused', why: string }>}
     */
    outcome(id: string | Once, { signal, space }?: Stoppable & {
        space?: string;
    }): Promise<Committed | {
        outcome: 'refused';
        why: string;
    }>;
    /**
     * Follows the facts of a space: those that change after the index `after`, or from now on.
     *
     * @param {ChangesOptions} [options]
     * @returns {AsyncGenerator<FactChange, void, void>}
     */
    changes({ signal, after, ...rest }?: ChangesOptions): AsyncGenerator<FactChange, void, void>;
    /**
     * Reads the commands of a space's log. With `follow` it goes on with those that come; without `from` or `since`, it
     * has only these. After a break it waits for `onresume`, which may end it by throwing.
     *
     * @param {LogOptions} [options]
     * @returns {AsyncGenerator<Command, void, void>}
     */
    log({ signal, onresume, ...rest }?: LogOptions): AsyncGenerator<Command, void, void>;
    /**
     * What `synod status` shows.
     *
     * @param {Stoppable} [options]
     * @returns {Promise<Record<string, any>>}
     */
    status({ signal }?: Stoppable): Promise<Record<string, any>>;
    /**
     * Publishes a term to the subscribers of a topic on all nodes. It may be lost, and a browser may send it twice.
     *
     * @param {string} topic
     * @param {string} term
     * @param {Stoppable & { from?: string }} [options]
     * @returns {Promise<void>}
     */
    publish(topic: string, term: string, { signal, from }?: Stoppable & {
        from?: string;
    }): Promise<void>;
    /**
     * Follows the messages under a topic. Those that are published during a break are lost. Any peer can publish:
     * a message from outside `space`, by default the default space, has `stranger`.
     *
     * @param {string} topic
     * @param {Stoppable & { space?: string }} [options]
     * @returns {AsyncGenerator<Message | Missed, void, void>}
     */
    subscribe(topic: string, { signal, space }?: Stoppable & {
        space?: string;
    }): AsyncGenerator<Message | Missed, void, void>;
    /**
     * Any other request of the API with one answer.
     *
     * @param {'GET' | 'POST'} method
     * @param {string} path
     * @param {object} [body]
     * @param {Stoppable} [options]
     * @returns {Promise<any>}
     */
    request(method: 'GET' | 'POST', path: string, body?: object, { signal }?: Stoppable): Promise<any>;
    /** Ends all that is under way: loops that follow something end, and other calls fail as `closed`. */
    close(): void;
}
