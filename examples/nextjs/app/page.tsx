import { Account, SignUp } from "./forms";
import { currentCustomer } from "./session";

export default async function Shop({ searchParams }: { searchParams: Promise<{ deleted?: string }> }) {
  const customer = await currentCustomer();
  if (customer) return <Account email={customer.email} confirmed={customer.confirmed} />;
  return (
    <>
      {(await searchParams).deleted === "unconfirmed" && (
        <p role="status">
          We have deleted your account. You never confirmed your address, so we may still have emails that we
          sent to it. Ask us to delete them.
        </p>
      )}
      <SignUp />
    </>
  );
}
