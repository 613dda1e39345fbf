"use server";
// Each action returns the text that its form shows.
import { Refused, Unavailable } from "tidings-client";
import { askToConfirm, erase, NEWSLETTERS, subscribe, unsubscribe } from "./notifications";
import { type Customer, currentCustomer, deleteCustomer, newCustomer } from "./session";

/** Signs a new customer in, and asks them to confirm their address. */
export async function signUp(_: string, form: FormData): Promise<string> {
  const { customer, signIn } = newCustomer(String(form.get("name")), String(form.get("email")));
  try {
    await askToConfirm(customer, customer.email);
  } catch (error) {
    if (error instanceof Refused) return error.message;
    if (!(error instanceof Unavailable)) throw error;
    console.error(error); // The sign-up goes on, because the customer can ask for a new link.
  }
  await signIn();
  return "";
}

/** Handles the buttons of the customer who is signed in. */
export async function changeAccount(_: string, form: FormData): Promise<string> {
  const customer = await currentCustomer();
  if (!customer) return "Please sign up first.";
  try {
    return await change(customer, form);
  } catch (error) {
    if (error instanceof Refused) return error.message;
    if (error instanceof Unavailable) return "Please try again in a minute.";
    throw error;
  }
}

async function change(customer: Customer, form: FormData): Promise<string> {
  const button = form.get("button");
  if (button === "send-link") {
    await askToConfirm(customer, customer.email);
    return "We are sending you a new link.";
  }
  if (button === "delete") {
    // In this order, the customer can try again after an outage.
    await erase(customer);
    await deleteCustomer(customer);
    return "";
  }
  if (!customer.confirmed) return "Please confirm your address first.";
  if (button === "change-address") {
    await askToConfirm(customer, String(form.get("email")));
    return "Please open the link that we are sending to your new address.";
  }
  const newsletter = String(form.get("newsletter"));
  if (!Object.hasOwn(NEWSLETTERS, newsletter)) return "Please use one of the buttons.";
  if (button === "subscribe") {
    if (await subscribe(customer, newsletter)) return `You have subscribed to ${NEWSLETTERS[newsletter]}.`;
    return "You have subscribed, but our emails cannot reach you. Please contact us.";
  }
  await unsubscribe(customer, newsletter);
  return `You have unsubscribed from ${NEWSLETTERS[newsletter]}.`;
}
