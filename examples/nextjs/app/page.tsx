import { Account, SignUp } from "./forms";
import { currentCustomer } from "./session";

export default async function Shop() {
  const customer = await currentCustomer();
  return customer ? <Account email={customer.email} confirmed={customer.confirmed} /> : <SignUp />;
}
