"""Lists the work that was paused after a restore."""

from tidings.cli import schedules
from tidings.cli.broadcasts import tables as broadcasts
from tidings.cli.output import counted, moment, out
from tidings.gateway.upkeep.restore.store import HeldWork


def show_held_work(held: HeldWork) -> None:
    """Print the paused broadcasts and schedules, with the commands that continue or end them."""
    out(f"{counted(len(held.broadcasts), 'broadcast')} paused.")
    if held.broadcasts:
        broadcasts.show_list(held.broadcasts)
        out(
            "These may have been sent or stopped after the backup. If you resume one, users may get it twice."
        )
        out("When the services run, decide for each: `tidings broadcasts resume ID` or `stop ID`.\n")
    out(f"{counted(len(held.schedules), 'overdue schedule')} paused.")
    if held.schedules:
        schedules.show_list(held.schedules)
        out("`tidings schedules resume ID` continues a schedule from its next date. `end ID` ends it.\n")
    for job_id in held.cancelled_replays:
        out(
            f"Cancelled the replay job {job_id}, because it may have continued or been cancelled after the "
            "backup. To replay its remaining dead letters, start a new job."
        )
    if held.overdue:
        out(
            f"Not paused: {counted(held.overdue, 'scheduled notification')} whose time has passed. Workers "
            "send these when they start, even if they were sent or cancelled after the backup."
        )
    if held.gateway_runs:
        out("A gateway is connected to this database, so some broadcasts may have continued.", style="yellow")
        out("If no gateway runs, run `tidings after-restore` before you start the services.", style="yellow")
    if held.newest_accepted_at:
        out(f"The newest notification in the database was accepted at {moment(held.newest_accepted_at)}.")
    else:
        out("The database has no notifications. If the backup has some, the restore failed.", style="yellow")
