/** Numbers of notifications that are not archived. The server counts up to 100, which means "more than 99". */
export interface Counts {
  readonly unseen: number;
  readonly unread: number;
  /** Increases with each change. */
  readonly revision: number;
  /** The id of the newest notification. */
  readonly newest: string | null;
}

export interface Action {
  readonly id: string;
  readonly title: string;
  readonly link: string | null;
  /** Whether the user has pressed the button, on any device. */
  readonly pressed: boolean;
}

/** A notification. A time is in ISO 8601, or null if this has not happened. All texts are plain text, never HTML. */
export interface Item {
  readonly id: string;
  readonly category: string;
  readonly topic: string | null;
  readonly title: string;
  readonly body: string;
  readonly link: string | null;
  /** The `https:` address of a small picture, such as an avatar. */
  readonly icon: string | null;
  readonly actions: readonly Action[];
  readonly data: Readonly<Record<string, string>>;
  readonly created_at: string;
  readonly expires_at: string | null;
  readonly seen_at: string | null;
  readonly read_at: string | null;
  readonly archived_at: string | null;
}

/** `all` is everything that is not archived. */
export type Status = "all" | "unread" | "read" | "archived";

export interface State {
  readonly counts: Counts;
  /** The list, newest first; null until it is loaded. */
  readonly items: readonly Item[] | null;
  readonly hasMore: boolean;
  readonly status: Status;
  readonly category: string | null;
  /** Why the state may be out of date. */
  readonly error: InboxError | null;
  /** Whether the token opens the user's preferences and mutes. */
  readonly hasPreferences: boolean;
}

export type Channel = "email" | "push" | "inbox" | "sms" | "chat";
export type Frequency = "now" | "hour" | "day" | "week";
/** A choice about a category. Null stands for the category's default. */
export type CategoryChoice = Partial<Record<Channel, boolean | null>> & { every?: Frequency | null };
export type Preferences = Record<Channel, boolean> & { categories: Record<string, CategoryChoice> };

/** A category with its default for each channel. A `required` one cannot be turned off. */
export interface Category extends Readonly<Record<Channel, boolean>> {
  readonly id: string;
  readonly name: string;
  readonly description: string;
  readonly required: boolean;
  /** `every` is a frequency, or a time such as `10m`. */
  readonly digest: { readonly every: string } | null;
}

export interface Choices {
  readonly preferences: Preferences;
  /** The names of the installation's channels. */
  readonly channels: Readonly<Partial<Record<Channel, string>>>;
  readonly categories: readonly Category[];
  /** Absent if every category arrives on every channel. */
  readonly obstacles?: readonly Obstacle[];
  /** The ids of the categories of the person's lists. */
  readonly newsletters?: readonly string[];
  /** The ids of the own categories of lists without the person. The bell folds them away. */
  readonly other_newsletters?: readonly string[];
}

/** The reason why a category does not arrive on a channel, such as `complaint`. `message` is in English. */
export interface Obstacle {
  readonly category: string;
  readonly channel: Channel;
  readonly reason: string;
  readonly message: string;
}

/** A `topic` that ends with `/` is a prefix. `category` and `channel` narrow the mute. */
export interface Mute {
  readonly topic: string;
  readonly category?: string;
  readonly channel?: Channel;
}

/** Returns the token, or the whole response of `POST /v1/tokens/inbox`. */
export type GetToken = () => Promise<string | { access_token: string }>;

export interface InboxOptions {
  /** Gets a new token from the site's own backend. It is called whenever the user may have changed. */
  getToken: GetToken;
  /** The address of Tidings. Without it, the address from which this module was loaded. */
  url?: string | URL;
  /** Limits the list and the counts to a topic, or to a prefix such as `workspace:4/`. */
  topic?: string | null;
}

/** `code` is `token_failed`, `unreachable`, `wrong_url`, or the code of the API's response. */
export class InboxError extends Error {
  readonly code: string;
  /** The HTTP status, if there was a response. */
  readonly status: number | null;
}

/**
 * One user's inbox without a design. It is connected while it has subscribers, and keeps the list up to date
 * between `open` and `close`. When the last subscriber leaves, it forgets the user.
 */
export class Inbox {
  constructor(options: InboxOptions);
  /** The current state. It is the same object until something changes. */
  getState: () => State;
  /** The state for rendering on a server, which is always empty. */
  getServerState: () => State;
  /** Calls `listener` now and after each change. Returns a function that ends the subscription. */
  subscribe: (listener: (state: State) => void) => () => void;
  /** Calls `listener` with each item that arrives while there are subscribers. Returns a function that ends this. */
  onMessage(listener: (item: Item) => void): () => void;
  /** Forget the user and their token in all tabs, after a sign-out or a sign-in. */
  reset(): void;
  /** Check with a new token who is signed in. The state stays if the user is the same. */
  refresh(): void;
  /**
   * Load the list, and keep it up to date. `items` is null until a new token confirms who is signed in.
   * `category` may name several, with commas between them.
   */
  open(filter?: { status?: Status; category?: string | null }): Promise<void>;
  /** Load as many items again as the list contains. */
  loadMore(): Promise<void>;
  close(): void;
  /** Try again after an error. */
  retry(): Promise<unknown>;
  /** Set or remove marks of one item. */
  change(id: string, marks: { seen?: boolean; read?: boolean; archived?: boolean }): Promise<void>;
  /** Mark the items that were on the screen. Do not call it while `document.hidden` is true: it cancels fallbacks. */
  markSeen(ids: Iterable<string>): Promise<void>;
  /** Mark the whole list as read, except notifications that have arrived since it was loaded. */
  markAllRead(): Promise<void>;
  /** Mark an item as read because the user opened its link, or that of an action. */
  click(id: string, action?: string): Promise<void>;
  /** The user's preferences, with the channels and categories, named in the language of `locale`. */
  choices(locale?: string): Promise<Choices>;
  /** Change preferences. Fields that you leave out do not change. */
  changePreferences(patch: Partial<Preferences>): Promise<Preferences>;
  /** All mutes of the user. */
  mutes(): Promise<Mute[]>;
  /** The newest item about a topic, whatever the list shows; null if there is none outside the archive. */
  newestAbout(topic: string): Promise<Item | null>;
  changeMutes(changes: { add?: readonly Mute[]; remove?: readonly Mute[] }): Promise<unknown>;
}

export type TextName =
  | "title" | "all" | "unread" | "archived" | "readAll" | "close" | "more" | "retry"
  | "read" | "unreadAgain" | "archive" | "restore" | "unfold" | "fold"
  | "empty" | "allRead" | "emptyArchive" | "failed" | "notSaved" | "arrived"
  | "allCategories" | "mute" | "unmute" | "muted" | "mutes" | "undo"
  | "preferences" | "back" | "preferencesFailed" | "channels" | "always" | "everywhere" | "here" | "hereExplained"
  | "newsletters" | "otherNewsletters" | "otherMessages" | "otherChannels" | "allOff" | "allOn"
  | "blocked" | "noAddress" | "frequency" | "usual" | "now" | "hour" | "day" | "week";

/** Own texts, as an object or as JSON. The others stay in the language of the element. */
export type Texts = Partial<Record<TextName, string>> | string;

/**
 * The element `<tidings-inbox>`.
 *
 * For `::part`, the list has `bell`, `badge`, `panel`, `header`, `heading`, `read-all`, `settings`, `close`, `tabs`,
 * `tab`, `filters`, `filter`, `list`, `item`, `unread`, `icon`, `title`, `link`, `body`, `unfold`, `action`,
 * `pressed`, `details`, `time`, `muted`, `tool`, `notice`, `problem`, `retry` and `more`.
 *
 * The preferences have `preferences`, `back`, `section`, `subheading`, `legend`, `hint`, `always`, `switch`,
 * `frequency`, `all`, `other-newsletters`, `other-channels`, `mute` and `unmute`. `other-channels` contains the
 * channels for which the user has no address. With a workspace in `topic`, the user can also turn channels and
 * categories off "Only here", which mutes that prefix.
 */
export class TidingsInbox extends HTMLElement {
  /** Replaces the attribute `token-url`. */
  getToken: GetToken | null;
  /** Null until the element is in a page and can get tokens. */
  readonly inbox: Inbox | null;
  /** Replaces the attribute `texts`. */
  texts: Texts | null;
  /** Forget the user in all tabs, and request a new token. Call it after a sign-out or a sign-in. */
  reset(): void;
}

/** Cancel the event to follow the link yourself, for example with a router. */
export type InboxClickEvent = CustomEvent<{
  item: Item;
  action: Action | null;
  /** The whole address. */
  link: string | null;
  /** The path for a router, with query and fragment. It is null unless this is a plain click on the own site. */
  path: string | null;
}>;
/** Fires as soon as the counts are known, and after each change. */
export type InboxCountsEvent = CustomEvent<{ unseen: number; unread: number }>;
/** Fires in each tab for each new message. Of messages that arrive together, only the newest 100 fire it. */
export type InboxMessageEvent = CustomEvent<{ item: Item }>;

/** The attributes and properties of `<tidings-inbox>` in JSX. */
export interface InboxAttributes {
  "token-url"?: string | null;
  url?: string;
  /** A topic, or a prefix such as `workspace:4/`. */
  topic?: string | null;
  /** The names of the tabs by their categories, as JSON: `{"mentions,replies": "Direct", "orders": "Orders"}`. */
  tabs?: string | null;
  badge?: "unread" | "unseen";
  texts?: Texts | null;
  getToken?: GetToken | null;
  "ontidings-click"?: (event: InboxClickEvent) => void;
  "ontidings-counts"?: (event: InboxCountsEvent) => void;
  "ontidings-message"?: (event: InboxMessageEvent) => void;
}

declare module "react" {
  namespace JSX {
    interface IntrinsicElements {
      // @ts-ignore: Projects without React do not have its types.
      "tidings-inbox": DetailedHTMLProps<HTMLAttributes<TidingsInbox>, TidingsInbox> & InboxAttributes;
    }
  }
}

declare global {
  interface HTMLElementTagNameMap {
    "tidings-inbox": TidingsInbox;
  }
  interface GlobalEventHandlersEventMap {
    "tidings-click": InboxClickEvent;
    "tidings-counts": InboxCountsEvent;
    "tidings-message": InboxMessageEvent;
  }
}
