import { useNavigate } from "react-router";
import "tidings-inbox";

export function Bell() {
  const navigate = useNavigate();
  return (
    <tidings-inbox
      url="https://notify.example.com"
      token-url="/inbox-token"
      ontidings-click={(event) => {
        if (!event.detail.path) return;
        event.preventDefault();
        navigate(event.detail.path);
      }}
    />
  );
}
