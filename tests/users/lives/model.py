"""The rule for addresses as a model: an address belongs to an account once you confirm it.

1. An address alone names the account that has confirmed it, and otherwise a guest.
2. An unconfirmed address gets the account's messages, and gives the account nothing.
3. An account's "no" also stops the guest at its address. An address's "no" stops every message to it.
4. An account can undo its own "no", but no one else's.
5. An erasure that would leave a guest is refused until the caller decides.

The model follows the manual, never the code. Where the manual leaves a result open, both results pass.
"""

from dataclasses import dataclass, field

from users.lives.steps import ACCOUNTS, Click, Erase, PutSwitches, SayNo, SayYes, Store, Visit, channel_of


def guest_at(address):
    return f"guest at {address}"


@dataclass
class Account:
    addresses: dict[str, str] = field(default_factory=dict)
    """The present address for each channel."""
    typed: set[str] = field(default_factory=set)
    """All addresses that the account has had."""
    merged: list[str] = field(default_factory=list)
    """The address of each guest whom a confirmation has merged."""
    may_be_member: bool = False


@dataclass
class No:
    """`stops` has accounts, addresses and guests: True if they must get nothing, False if that is open."""

    author: str | None
    channel: str
    is_switch: bool = False
    """The application has set it. It is not an opt-out, so it does not stay with an address."""
    is_whole: bool = False
    """It turns off the whole channel."""
    stops: dict[str, bool] = field(default_factory=dict)

    def stop(self, who, *, surely=True):
        self.stops[who] = surely or self.stops.get(who, False)

    def end(self, *ended):
        self.stops = {who: surely for who, surely in self.stops.items() if who not in ended}

    def as_open(self):
        return No(None, self.channel, is_whole=self.is_whole, stops=dict.fromkeys(self.stops, False))

    def leave_open(self, *opened):
        self.stops = {who: surely and who not in opened for who, surely in self.stops.items()}


@dataclass
class Link:
    """Without an `account`, the link only acts for the address."""

    account: str | None
    address: str
    is_of_guest: bool


@dataclass
class Model:
    accounts: dict[str, Account] = field(default_factory=dict)
    confirmed: list[tuple[str, str]] = field(default_factory=list)
    """Accounts with their confirmed addresses, in the order of the confirmations."""
    former: list[tuple[str, str]] = field(default_factory=list)
    """Accounts with the confirmed addresses that they have left, which still name them."""
    guests: dict[str, str | None] = field(default_factory=dict)
    """The id of the guest at each address, as soon as the service has shown it."""
    erased: set[str] = field(default_factory=set)
    nos: list[No] = field(default_factory=list)
    links: list[Link] = field(default_factory=list)

    def owner_of(self, address):
        """The account that an address alone names, if there is one."""
        return next((who for who, its in self.confirmed + self.former if its == address), None)

    def arrives(self, account, address):
        """The allowed answers to whether a newsletter reaches an address, for an account or as a guest."""
        recipient = (account or guest_at(address), address)
        nos = self._nos_on(channel_of(address))
        found = [no.stops[who] for no in nos for who in recipient if who in no.stops]
        if any(found):
            return {False}
        return {True, False} if found else {True}

    def may_refuse(self, step):
        """The allowed answers to whether the service refuses a step."""
        match step:
            case Store(who, address, "import"):
                return {False, bool(self.erased & {who, address})}
            case Visit(who, "import") | SayNo(who, _, "import"):
                return {False, who in self.erased}
            case Store() | Click():
                return {False}
            case Erase():
                return self._may_refuse_erasure(step)
        return {step.who in ACCOUNTS and step.who not in self.accounts}

    def _may_refuse_erasure(self, step):
        account = self.accounts.get(step.who)
        if account is None:  # of two concurrent erasures, both can find the account
            return {True, step.who not in self.erased} if step.way == "DELETE" else {False}
        if step.guests != "undecided":
            return {False}
        return {bool(self._guests_at(account.addresses.values())), bool(self._guests_at(account.typed))}

    def apply(self, step, *, is_refused):
        """Follow a step. A refused one changes nothing, but a rejected line keeps its opt-out."""
        if not is_refused:
            self._change(step)
        if isinstance(step, Store) and step.unsubscribed:
            no = self._say_no(step.who if step.who in self.accounts else None, "email", is_whole=True)
            no.stop(step.address if is_refused else guest_at(step.address), surely=False)
        for who, address in self.confirmed:
            self._inherit(who, address, surely=False)

    def _change(self, step):
        match step:
            case Store():
                self._store(step)
            case Visit(address, way):
                self._visit(address, joins=way == "import")
            case SayNo():
                self._opt_out(step)
            case SayYes(who, channel, way) if who in ACCOUNTS:
                self.accounts[who].may_be_member |= way == "list"
                self._undo(who, channel)
            case SayYes(address):
                self._subscribe(address)
            case PutSwitches(who, off):
                self._put_switches(who, off)
            case Click(number, resumes) if self.links:
                self._click(self.links[~(number % len(self.links))], resumes=resumes)
            case Erase():
                self._erase(step)

    def _nos_on(self, channel):
        return [no for no in self.nos if no.channel == channel]

    def _switches_of(self, who):
        return [no for no in self.nos if no.is_switch and no.author == who]

    def _guests_at(self, addresses):
        return [address for address in addresses if address in self.guests]

    def _visit(self, address, *, joins):
        if owner := self.owner_of(address):
            self.accounts[owner].may_be_member |= joins
        else:
            self.guests.setdefault(address, None)

    def _store(self, step):
        who, address, channel = step.who, step.address, channel_of(step.address)
        account = self.accounts.setdefault(who, Account())
        present = account.addresses.get(channel)
        if step.style == "import" and (who, address) in self.former:
            return
        if step.style in {"to", "import"} and (who, present) in self.confirmed and not step.confirmed:
            return
        for its_channel, old in list(account.addresses.items()):
            if old != address and (its_channel == channel or step.style == "PUT"):
                self._leave(who, old)
        is_confirmation = step.confirmed and (who, address) not in self.confirmed
        account.addresses[channel] = address
        account.typed.add(address)
        self.former = [one for one in self.former if one != (who, address)]
        if is_confirmation:
            self._confirm(who, address)
        if is_confirmation or present != address:
            for no in self.nos:
                self._carry(no, who, address)

    def _leave(self, who, address):
        del self.accounts[who].addresses[channel_of(address)]
        if (who, address) in self.confirmed:
            self.confirmed.remove((who, address))
            if not self.owner_of(address):
                self.former.append((who, address))
            self._inherit(who, address, surely=True)
        for no in self._switches_of(who):
            no.leave_open(guest_at(address))

    def _confirm(self, who, address):
        self.confirmed.append((who, address))
        self.former = [one for one in self.former if one[1] != address]
        self._inherit(who, address, surely=False)
        for no in self.nos:
            no.leave_open(guest_at(address))
        if address in self.guests:
            del self.guests[address]
            self.accounts[who].merged.append(address)
            self.accounts[who].may_be_member = True
            for no in self.nos:  # a merge repeats the account's "no" at its other address
                for other in self.accounts[who].addresses.values() if who in no.stops else ():
                    no.stop(guest_at(other), surely=False)
        for link in self.links:
            if link.is_of_guest and link.address == address:
                link.account = who
                link.is_of_guest = False

    def _inherit(self, who, address, *, surely):
        """The opt-outs of a confirmed address are the account's too."""
        for no in self.nos:
            if address in no.stops:
                no.stop(who, surely=surely and no.stops[address])

    def _carry(self, no, who, address):
        """Take an account's "no" to one of its addresses."""
        if who not in no.stops:
            return
        surely = no.stops[who] and channel_of(address) == no.channel
        if (who, address) not in self.confirmed:
            no.stop(guest_at(address), surely=surely)
        elif not no.is_switch:
            no.stop(address, surely=surely)

    def _say_no(self, who, channel, *, is_switch=False, is_whole=False, surely=True):
        no = No(who, channel, is_switch, is_whole)
        self.nos.append(no)
        if who:
            no.stop(who, surely=surely)
            for address in self.accounts[who].addresses.values():
                self._carry(no, who, address)
        return no

    def _put_switches(self, who, off):
        self._withdraw([no for no in self._switches_of(who) if no.channel != off])
        if off and not self._switches_of(who):
            may_be_off = any(who in no.stops for no in self._nos_on(off))
            no = self._say_no(who, off, is_switch=True)
            if may_be_off:  # a switch that stays off does not stop a guest who has subscribed since
                no.leave_open(*no.stops.keys() - {who})

    def _opt_out(self, step):
        if step.who in ACCOUNTS:
            self.accounts.setdefault(step.who, Account())  # an import keeps the "no" of an unknown id
            self._say_no(step.who, step.channel, is_whole=step.way == "channel")
            return
        address = step.who
        no = self._say_no(self.owner_of(address), step.channel)
        no.stop(address)
        # Members of the list who have typed the address leave it too.
        for who, account in self.accounts.items():
            if step.way == "list" and account.may_be_member and address in account.addresses.values():
                self._say_no(who, step.channel, surely=False)

    def _click(self, link, *, resumes):
        channel = channel_of(link.address)
        if not resumes:
            self._say_no(link.account, channel).stop(link.address)
            return
        # The link is about the newsletter, so it may change nothing while a whole channel is off.
        earlier = [no.as_open() for no in self._nos_on(channel)]
        if link.is_of_guest:
            self._subscribe(link.address)
        elif link.account:
            self._undo(link.account, channel)
            if link.address in self.accounts[link.account].addresses.values():
                for no in self._nos_on(channel):  # the link proves that the account reads this address
                    no.end(link.address)
                    no.leave_open(guest_at(link.address))
        if any(no.is_whole for no in earlier):
            self.nos += earlier

    def _withdraw(self, nos):
        """End an account's own "no". It may stay wherever it has met someone else's, or another account."""
        self.nos = [no for no in self.nos if not any(no is one for one in nos)]
        for no in nos:
            met = {who for other in self._nos_on(no.channel) for who in other.stops}
            is_inherited = bool(no.stops.keys() & set(ACCOUNTS) - {no.author})
            no.end(no.author, *(() if is_inherited else no.stops.keys() - met))
            self.nos.append(no.as_open())

    def _undo(self, who, channel):
        self._withdraw([no for no in self._nos_on(channel) if no.author == who])
        own = [who, *(address for its, address in self.confirmed if its == who)]
        for no in self._nos_on(channel):
            if no.stops.keys() & own:
                no.end(*own)
                no.leave_open(*no.stops)
                # Accounts that have confirmed the same address share the opt-out, and so its switch.
                for switch in (one for other in no.stops for one in self._switches_of(other)):
                    switch.leave_open(*switch.stops)

    def _subscribe(self, address):
        self.former = [one for one in self.former if one[1] != address]
        self._visit(address, joins=True)
        if owner := self.owner_of(address):
            self._undo(owner, channel_of(address))
            return
        for no in self._nos_on(channel_of(address)):
            no.end(address, guest_at(address))

    def _erase(self, step):
        account = self.accounts.pop(step.who, Account())
        named = [step.guests] if step.way == "erase" else account.addresses.values()
        if step.guests == "unsubscribe":
            for address in self._guests_at(account.typed):
                no = self._say_no(None, channel_of(address), is_whole=True)
                no.stop(guest_at(address), surely=address in account.addresses.values())
                no.stop(address, surely=False)
        elif step.guests not in {"undecided", "leave"}:
            for address in self._guests_at(named):
                del self.guests[address]
                self.erased.add(address)
                for link in self.links:
                    link.is_of_guest &= link.address != address
        self.erased |= {step.who, *account.typed}
        self.confirmed = [one for one in self.confirmed if one[0] != step.who]
        self.former = [one for one in self.former if one[0] != step.who]
        self._withdraw(self._switches_of(step.who))
        for no in self.nos:
            no.end(step.who)
            no.author = None if no.author == step.who else no.author
        for link in self.links:
            link.account = None if link.account == step.who else link.account
