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

interface AccountProps {
  email: string;
  confirmed: boolean;
  newsletters: Record<string, string>;
}

export function Account({ email, confirmed, newsletters }: AccountProps) {
  const [notice, action, pending] = useActionState(changeAccount, "");
  return (
    <div style={COLUMN}>
      {confirmed ? (
        <>
          {Object.entries(newsletters).map(([id, name]) => (
            <form key={id} action={action}>
              <input type="hidden" name="newsletter" value={id} />
              <button name="button" value="subscribe" disabled={pending}>Subscribe to {name}</button>{" "}
              <button name="button" value="unsubscribe" disabled={pending}>Unsubscribe from {name}</button>
            </form>
          ))}
          <form action={action}>
            <label>Email <input name="email" type="email" defaultValue={email} required /></label>{" "}
            <button name="button" value="change-address" disabled={pending}>Change address</button>
          </form>
        </>
      ) : (
        <form action={action}>
          <p>Please confirm {email} with the link in our email.</p>
          <button name="button" value="send-link" disabled={pending}>Send a new link</button>
        </form>
      )}
      <form action={action}>
        <button name="button" value="delete" disabled={pending}>Delete account</button>
      </form>
      <output>{notice}</output>
    </div>
  );
}
