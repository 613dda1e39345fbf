"use client";
import { useActionState } from "react";
import { changeAccount, signUp } from "./actions";

const COLUMN = { display: "grid", gap: 12, justifyItems: "start" };

export function SignUp() {
  const [notice, action, pending] = useActionState(signUp, "");
  return (
    <form action={action} style={COLUMN}>
      <label>Email <input name="email" type="email" required /></label>
      <label>Name <input name="name" required /></label>
      <button disabled={pending}>Sign up</button>
      <output>{notice}</output>
    </form>
  );
}

export function Account({ email, confirmed }: { email: string; confirmed: boolean }) {
  const [notice, action, pending] = useActionState(changeAccount, "");
  return (
    <form action={action} style={COLUMN}>
      {confirmed ? (
        <>
          <button name="button" value="subscribe" disabled={pending}>Subscribe</button>
          <button name="button" value="unsubscribe" disabled={pending}>Unsubscribe</button>
        </>
      ) : (
        <>
          <p>Please confirm {email} with the link in our email.</p>
          <button name="button" value="send-link" disabled={pending}>Send a new link</button>
        </>
      )}
      <button name="button" value="delete" disabled={pending}>Delete account</button>
      <output>{notice}</output>
    </form>
  );
}
