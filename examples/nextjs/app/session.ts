// Stands in for your own database and authentication.
import { createHash, randomUUID } from "node:crypto";
import { cookies } from "next/headers";

export interface Customer {
  id: string;
  name: string;
  email: string;
  confirmed: boolean;
  /** The latest link to confirm an address, which may be a new one. */
  link?: { email: string; token: string; expires: number };
}

// Next.js can load a module once for each route, so they share the customers through a global.
const shared = globalThis as { customers?: Map<string, Customer> };
export const customers = (shared.customers ??= new Map<string, Customer>());

/** The customer who is signed in. Their id is a hash of the cookie, so knowing an id is not enough to sign in. */
export async function currentCustomer(): Promise<Customer | undefined> {
  const session = (await cookies()).get("session")?.value;
  return session ? customers.get(idOf(session)) : undefined;
}

/** A new customer, and a function that stores them and signs them in. */
export function newCustomer(name: string, email: string) {
  const session = randomUUID();
  const customer: Customer = { id: idOf(session), name, email, confirmed: false };
  async function signIn() {
    customers.set(customer.id, customer);
    (await cookies()).set("session", session, { httpOnly: true, sameSite: "lax" });
  }
  return { customer, signIn };
}

/** Deletes a customer, and signs them out. */
export async function deleteCustomer(customer: Customer) {
  customers.delete(customer.id);
  (await cookies()).delete("session");
}

function idOf(session: string): string {
  return createHash("sha256").update(session).digest("hex");
}
