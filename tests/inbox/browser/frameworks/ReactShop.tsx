import { StrictMode } from "react";
import { Route, Routes } from "react-router";
import { Bell as OwnBell } from "./OwnBell";
import { Bell } from "./RouterBell";
import { Session } from "./Session";

export function ReactShop() {
  return (
    <StrictMode>
      <Session><Bell /><OwnBell /></Session>
      <Routes>
        <Route path="/orders/17" element={<h1>Order 17</h1>} />
        <Route path="*" element={<h1>Shop</h1>} />
      </Routes>
    </StrictMode>
  );
}
