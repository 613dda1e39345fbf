"use server";
// Each action returns the text that its form shows.
import { redirect } from "next/navigation";
import { Refused, Unavailable } from "tidings-client";
import { askToConfirm, erase, subscribe, unsubscribe } from "./notifications";
import { type Customer, currentCustomer, deleteCustomer, newCustomer } from "./session";

/** Signs a new customer in, and asks them to confirm their address. */
export async function signUp(_: string, form: FormData): Promise<string> {
  const { customer, signIn } = newCustomer(String(form.get("name")), String(form.get("email")));
  try {
    await askToConfirm(customer);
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
    return await change(customer, String(form.get("button")));
  } catch (error) {
    if (error instanceof Unavailable) return "Please try again in a minute.";
    throw error;
  }
}

async function change(customer: Customer, button: string): Promise<string> {
  switch (button) {
    case "send-link":
      await askToConfirm(customer);
      return "We are sending you a new link.";
    case "subscribe":
      if (!customer.confirmed) return "Please confirm your address first.";
      if (await subscribe(customer)) return "You have subscribed.";
      return "You have subscribed, but our emails cannot reach you. Please contact us.";
    case "unsubscribe":
      await unsubscribe(customer);
      return "You have unsubscribed.";
    case "delete":
      // In this order, the customer can try again after an outage.
      await erase(customer);
      await deleteCustomer(customer);
      // The form disappears with the account, so the page shows this notice.
      if (!customer.confirmed) redirect("/?deleted=unconfirmed");
      return "";
    default:
      return "Please use one of the buttons.";
  }
}
