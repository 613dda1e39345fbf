"""Debian's Postfix and Exim with their default limits. The packages conflict, so each gets its own Debian.

Both listen only on loopback and ask no DNS server. They pass emails to each other, and bounces to Tidings.
"""

import asyncio
import os
import re
import subprocess
from abc import ABC, abstractmethod
from collections import defaultdict
from dataclasses import dataclass
from email.parser import BytesHeaderParser
from pathlib import Path
from typing import ClassVar

import psutil

from docs.markdown import ROOT, blocks
from support.polling import eventually
from support.ports import free_port
from support.programs import require_program

SUITE = "bookworm"
USERNAME, PASSWORD = "tidings", "a-password"
BOUNCE_DOMAIN = "bounces.shop.example"
READERS = 2_000
"""The addresses `reader0` and so on exist on both servers. All lead to the same mailbox."""
_ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C"}


@dataclass(frozen=True)
class Arrival:
    """An email in the mailbox."""

    to: str
    subject: str
    submission: str
    """The header of the server that got it from Tidings. It has that server's queue id."""
    raw: bytes


class MailServer(ABC):
    """A server that accepts a login after STARTTLS, with a self-signed certificate. It needs root."""

    packages: ClassVar[str]
    host: ClassVar[str]
    domain: ClassVar[str]
    command: ClassVar[tuple[str, ...]]
    queue_command: ClassVar[str]
    log_file: ClassVar[str]
    complaint: ClassVar[re.Pattern[str]]
    """The words with which the log blames a client."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.port = free_port()
        self.bounce_port = free_port()
        """The port of the bounce mailbox of a Tidings that sends through this server."""
        self.certificate = root / "etc/mail.crt"
        self._process: subprocess.Popen[bytes] | None = None
        self._arrivals: dict[str, Arrival] = {}

    def install(self) -> None:
        """Install Debian with the server's packages, a certificate and a mailbox."""
        options = ["--mode=root", "--variant=essential", "--format=directory", "--dpkgopt=force-unsafe-io"]
        _run(require_program("mmdebstrap"), *options, f"--include={self.packages}", SUITE, self.root)
        self._write("etc/hosts", f"127.0.0.1 localhost\n{self.host} {self.domain}")
        self._write("etc/nsswitch.conf", "passwd: files\ngroup: files\nshadow: files\nhosts: files")
        self._write("etc/resolv.conf", "")
        self._write("etc/aliases", "\n".join(f"reader{number}: ada" for number in range(READERS)))
        self._shell(
            f"""useradd --create-home ada
            openssl req -x509 -newkey rsa:2048 -nodes -days 30 -subj /CN={self.domain} \\
                -addext subjectAltName=IP:{self.host} -out /etc/mail.crt -keyout /etc/mail.key"""
        )

    @abstractmethod
    def configure(self, other: MailServer) -> None:
        """Set up the login, and the ways to the `other` server and the bounce mailbox."""

    async def start(self) -> None:
        """Start the server, which continues with its queue."""
        alone = [require_program("unshare"), "--pid", "--fork", "--kill-child", f"--root={self.root}"]
        environment = {**_ENVIRONMENT, "TMPDIR": os.environ.get("TMPDIR", "")}
        self._process = subprocess.Popen([*alone, *self.command], env=environment)  # noqa: ASYNC220 - a moment
        await eventually(self._listens)

    def kill(self) -> None:
        """End all processes of the server at the same time."""
        if self._process is not None:
            for first in psutil.Process(self._process.pid).children():
                first.kill()  # this ends all other processes of its namespace
            self._process.wait()
            self._process = None

    def log(self) -> str:
        file = self.root / self.log_file
        return file.read_text() if file.exists() else ""

    def queue(self) -> str:
        """The list of waiting emails."""
        return self._shell(self.queue_command)

    def arrivals(self, subject: str) -> list[Arrival]:
        """The emails with this subject in the mailbox."""
        for file in (self.root / "home/ada/Maildir/new").glob("*"):
            if file.name not in self._arrivals:
                self._arrivals[file.name] = _read_arrival(file.read_bytes())
        return [one for one in self._arrivals.values() if one.subject == subject]

    def submissions(self, subject: str) -> dict[str, int]:
        """How many of the arrived emails Tidings has sent to each address. A killed server may repeat one."""
        found = defaultdict(set)
        for arrival in self.arrivals(subject):
            found[arrival.to].add(arrival.submission)
        return {address: len(ones) for address, ones in found.items()}

    def _listens(self) -> bool:
        """A connection would leave a line in the log."""
        assert self._process.poll() is None, self.log()
        listening = (one.laddr for one in psutil.net_connections("tcp4") if one.status == psutil.CONN_LISTEN)
        return (self.host, self.port) in listening

    def _write(self, name: str, text: str) -> None:
        (self.root / name).write_text(f"{text}\n")

    def _shell(self, script: str) -> str:
        return _run(require_program("chroot"), self.root, "sh", "-ec", script, env=_ENVIRONMENT)


class Postfix(MailServer):
    """`port` is for submission, as in Debian's template, but it rejects unknown mailboxes as port 25 does."""

    packages = "postfix,sasl2-bin,libsasl2-modules"
    host = "127.0.0.10"
    domain = "postfix.shop.example"
    command = ("postfix", "start-fg")
    queue_command = "postqueue -j"
    log_file = "var/log/mail.log"
    complaint = re.compile(r".*(?:warning|too many|lost connection|timeout|improper).*")

    def __init__(self, root: Path) -> None:
        super().__init__(root)
        self.relay_port = free_port()

    def configure(self, other: MailServer) -> None:
        relay, submission = f"{self.host}:{self.relay_port}", f"{self.host}:{self.port}"
        routes = f"{other.domain}=smtp:[{other.host}]:{other.port},"
        routes += f"{BOUNCE_DOMAIN}=smtp:[127.0.0.1]:{self.bounce_port}"
        self._write("etc/postfix/sasl/smtpd.conf", "pwcheck_method: auxprop\nmech_list: PLAIN LOGIN")
        self._shell(
            f"""postconf myhostname={self.domain} mydestination={self.domain} home_mailbox=Maildir/ \\
                inet_interfaces=loopback-only inet_protocols=ipv4 smtp_bind_address={self.host} \\
                maillog_file=/{self.log_file} smtp_dns_support_level=disabled \\
                smtpd_tls_cert_file=/etc/mail.crt smtpd_tls_key_file=/etc/mail.key \\
                smtpd_sasl_local_domain={self.domain} cyrus_sasl_config_path=/etc/postfix/sasl \\
                'transport_maps=inline:{{{routes}}}'
            postconf -MX smtp/inet
            postconf -M '{relay}/inet={relay} inet n - n - - smtpd'
            postconf -M '{submission}/inet={submission} inet n - n - - smtpd'
            postconf -P {submission}/inet/smtpd_tls_security_level=encrypt \\
                {submission}/inet/smtpd_sasl_auth_enable=yes {submission}/inet/smtpd_relay_restrictions= \\
                {submission}/inet/smtpd_recipient_restrictions=permit_sasl_authenticated,reject
            postconf -F '*/*/chroot=n'
            echo {PASSWORD} | saslpasswd2 -p -c -u {self.domain} {USERNAME}
            usermod --append --groups sasl postfix
            newaliases"""
        )
        # After a kill, `postsuper` tidies the queue as the user postfix. It fails if it cannot log that.
        self._shell(f"touch /{self.log_file}; chown postfix /{self.log_file}")


class Exim(MailServer):
    """It accepts every recipient from Tidings, and bounces later. It runs its queue every 30 minutes."""

    packages = "exim4-daemon-light,openssl"
    host = "127.0.0.30"
    domain = "exim.shop.example"
    command = ("exim4", "-bdf", "-q30m")
    # A waiting email has a header file and a data file. A kill can leave the header of a delivered email,
    # which `exim4 -bp` would list forever.
    queue_command = """for header in /var/spool/exim4/input/*-H; do
        if [ -e "${header%H}D" ]; then echo "$header"; fi
    done"""
    log_file = "var/log/exim4/mainlog"
    complaint = re.compile(r".*(?:error|too many|dropped|unexpected|timeout|no immediate delivery).*")

    def configure(self, other: Postfix) -> None:
        macros = {
            "MAIN_HARDCODE_PRIMARY_HOSTNAME": self.domain,
            "MAIN_TLS_ENABLE": "yes",
            "MAIN_TLS_CERTIFICATE": "/etc/mail.crt",
            "MAIN_TLS_PRIVATEKEY": "/etc/mail.key",
        }
        self._write("etc/exim4/exim4.conf.localmacros", "\n".join(map(" = ".join, macros.items())))
        self._write("etc/exim4/hubbed_hosts", f"{other.domain}: {other.host}::{other.relay_port}")
        self._write("etc/exim4/bounce_router", self._bounce_router())
        self._write("etc/mailname", self.domain)
        self._shell(
            f"""cd /etc/exim4
            printf '%s\\n' "dc_other_hostnames={self.domain}" "dc_local_interfaces={self.host}.{self.port}" \\
                dc_minimaldns=true dc_localdelivery=maildir_home >>update-exim4.conf.conf
            sed -i '/^# plain_server:/,/^$/ s/^# //' exim4.conf.template
            sed -i '/^begin routers/r bounce_router' exim4.conf.template
            echo "{USERNAME}:$(openssl passwd -6 {PASSWORD})" >passwd
            chgrp Debian-exim /etc/mail.key
            chmod g+r /etc/mail.key
            update-exim4.conf"""
        )

    def _bounce_router(self) -> str:
        """The router from the manual."""
        page = ROOT / "docs/mail-servers.md"
        (router,) = (one.text for one in blocks(page) if "manualroute" in one.text)
        return router.replace("bounces.example.com", BOUNCE_DOMAIN).replace("2526", str(self.bounce_port))


async def install_both(folder: Path) -> tuple[Postfix, Exim]:
    """Both servers, ready to start."""
    postfix, exim = Postfix(folder / "postfix"), Exim(folder / "exim")
    await asyncio.gather(asyncio.to_thread(postfix.install), asyncio.to_thread(exim.install))
    postfix.configure(exim)
    exim.configure(postfix)
    return postfix, exim


def _read_arrival(raw: bytes) -> Arrival:
    headers = BytesHeaderParser().parsebytes(raw)
    recipient = headers["x-original-to"] or headers["envelope-to"]
    return Arrival(recipient, headers["subject"], headers.get_all("received")[-1], raw)


def _run(*command: str | Path, env: dict[str, str] | None = None) -> str:
    done = subprocess.run(command, capture_output=True, text=True, check=False, env=env)
    assert done.returncode == 0, f"{command}:\n{done.stdout}\n{done.stderr}"
    return done.stdout
