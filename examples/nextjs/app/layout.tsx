import type { ReactNode } from "react";
import { Bell } from "./bell";
import { currentCustomer } from "./session";

export const metadata = { title: "Shop" };

export default async function Layout({ children }: { children: ReactNode }) {
  const customer = await currentCustomer();
  return (
    <html lang="en">
      <body style={{ maxWidth: 640, margin: "auto", padding: 16, fontFamily: "system-ui" }}>
        <header style={{ display: "flex", justifyContent: "space-between", alignItems: "center" }}>
          <h1>Shop</h1>
          {/* With the key, each customer gets a new bell. Browsers must be able to reach the URL. */}
          {customer && <Bell key={customer.id} url={process.env.TIDINGS_URL ?? "http://127.0.0.1:8000"} />}
        </header>
        <main>{children}</main>
      </body>
    </html>
  );
}
