export default function Order() {
  return <h1>Order 17</h1>;
}
