/*
 * The inbox of Tidings for web pages: the element <tidings-inbox>, and the class `Inbox` without a design.
 *
 *     <script type="module" src="https://tidings.example.com/inbox/tidings-inbox.js"></script>
 *     <tidings-inbox token-url="/inbox-token"></tidings-inbox>
 *
 * The inbox service joins this module and its imports into one file (`__init__.py`).
 */

import { InboxError } from "./connection.js";
import { TidingsInbox } from "./element.js";
import { Inbox } from "./inbox.js";

export { Inbox, InboxError, TidingsInbox };

if (globalThis.customElements && !customElements.get("tidings-inbox")) {
  customElements.define("tidings-inbox", TidingsInbox);
}
