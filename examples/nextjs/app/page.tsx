import { Account, SignUp } from "./forms";
import { NEWSLETTERS } from "./notifications";
import { currentCustomer } from "./session";

export default async function Shop() {
  const customer = await currentCustomer();
  if (!customer) return <SignUp />;
  return <Account email={customer.email} confirmed={customer.confirmed} newsletters={NEWSLETTERS} />;
}
