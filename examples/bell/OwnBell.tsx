"use client";
import { useState, useSyncExternalStore } from "react";
import { Inbox } from "tidings-inbox";

const getToken = async () => (await fetch("/inbox-token")).json();

export function Bell() {
  const [inbox] = useState(() => new Inbox({ url: "https://notify.example.com", getToken }));
  const { counts, items } = useSyncExternalStore(inbox.subscribe, inbox.getState, inbox.getServerState);
  return (
    <>
      <button onClick={() => inbox.open()}>{counts.unread} unread</button>
      <ul>{items?.map((item) => <li key={item.id}>{item.title}</li>)}</ul>
    </>
  );
}
