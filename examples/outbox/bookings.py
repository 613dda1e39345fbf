"""Bookings with a reminder, in SQLAlchemy. README.md shows how to run it."""

import os
import sys
from datetime import datetime, timedelta
from typing import Any
from uuid import UUID

from sqlalchemy import DateTime, FetchedValue, ForeignKey, create_engine, delete, make_url, select
from sqlalchemy.dialects.postgresql import JSONB
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, relationship

from tidings_client import outbox_request


class Base(DeclarativeBase):
    """The application's tables."""


class Outbox(Base):
    """The columns of the outbox that this application uses."""

    __tablename__ = "tidings_outbox"
    id: Mapped[UUID] = mapped_column(primary_key=True, server_default=FetchedValue())
    booking_id: Mapped[int] = mapped_column(ForeignKey("bookings.id", ondelete="CASCADE"))
    request: Mapped[dict[str, Any]] = mapped_column(JSONB)
    send_at: Mapped[datetime] = mapped_column(DateTime(timezone=True), server_default=FetchedValue())
    status: Mapped[str] = mapped_column(server_default=FetchedValue())
    reason: Mapped[str | None]
    finished_at: Mapped[datetime | None]


class Booking(Base):
    """An appointment of a customer."""

    __tablename__ = "bookings"
    id: Mapped[int] = mapped_column(primary_key=True)
    customer: Mapped[str]
    starts_at: Mapped[datetime] = mapped_column(DateTime(timezone=True))
    # Without `cascade`, `session.delete(booking)` only clears `booking_id`, and the reminder is sent.
    messages: Mapped[list[Outbox]] = relationship(cascade="all, delete-orphan", passive_deletes=True)


def book(session: Session, customer: str, time: str) -> str:
    """Add a booking, and a reminder for the day before. Returns the booking's id."""
    starts_at = datetime.fromisoformat(time)
    request = outbox_request(
        {"external_id": customer},
        category="transactional",
        subject="Your booking",
        text=f"We expect you at {time}.",
        expires_at=starts_at,
    )
    reminder = Outbox(send_at=starts_at - timedelta(days=1), request=request)
    booking = Booking(customer=customer, starts_at=starts_at, messages=[reminder])
    session.add(booking)
    session.flush()
    return str(booking.id)


def cancel(session: Session, booking_id: str) -> str:
    """Delete a booking. The foreign key deletes its reminder."""
    session.execute(delete(Booking).where(Booking.id == int(booking_id)))
    return "cancelled"


def missed(session: Session) -> str:
    """List the bookings whose reminder did not arrive."""
    query = select(Booking.id, Booking.customer, Outbox.status, Outbox.reason).join(Booking.messages)
    query = query.where(Outbox.finished_at.is_not(None), Outbox.status.not_in(["sent", "delivered"]))
    rows = session.execute(query.order_by(Booking.id))
    return "\n".join(" ".join(map(str, row)) for row in rows)


if __name__ == "__main__":
    engine = create_engine(make_url(os.environ["DATABASE_URL"]).set(drivername="postgresql+psycopg"))
    command = {"book": book, "cancel": cancel, "missed": missed}[sys.argv[1]]
    # One transaction commits the booking and its reminder, or neither.
    with Session(engine) as session, session.begin():
        output = command(session, *sys.argv[2:])
    sys.stdout.write(f"{output}\n")
