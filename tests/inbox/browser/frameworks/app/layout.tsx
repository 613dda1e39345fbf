import type { ReactNode } from "react";
import { Bell } from "../NextBell";
import { Bell as OwnBell } from "../OwnBell";
import { Session } from "../Session";

export default function Layout({ children }: { children: ReactNode }) {
  return <html lang="en"><body><Session><Bell /><OwnBell /></Session>{children}</body></html>;
}
