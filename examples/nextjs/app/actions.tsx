"use server";
import { render } from "react-email";
import { Refused, tidings } from "tidings-client";
import Welcome from "../emails/welcome";
import { newCustomer } from "./session";

/** Signs a customer in, and welcomes them by email and at the bell. Returns the text that the form shows. */
export async function signUp(_: string, form: FormData): Promise<string> {
  const email = String(form.get("email"));
  const name = String(form.get("name"));
  const { customer, signIn } = newCustomer();
  const subject = `Welcome, ${name}`;
  const html = await render(<Welcome name={name} />);
  try {
    await tidings.identify(customer, { name, email });
    await tidings.send({ external_id: customer }, { subject, html, metadata: { customer } });
  } catch (error) {
    if (error instanceof Refused) return error.message;
    throw error;
  }
  await tidings.send({ external_id: customer }, { channel: "inbox", content: { inbox: { title: subject } } });
  await signIn();
  return `We are sending an email to ${email}.`;
}
