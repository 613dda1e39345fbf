"use client";
import { type ReactNode, useState } from "react";

/** Shows its children while a person is signed in. */
export function Session({ children }: { children: ReactNode }) {
  const [isSignedIn, setSignedIn] = useState(true);
  return (
    <header>
      <button type="button" onClick={() => setSignedIn(!isSignedIn)}>{isSignedIn ? "Sign out" : "Sign in"}</button>
      {isSignedIn && children}
    </header>
  );
}
