"""The shares of the 512 MB (488 MiB) that the manual asks for, if one process runs all services.

    Share                         MiB     Kept by        If it is full
    the services' code            145
    large bodies and workbooks    192     `Turns`        the body waits, and smaller ones pass
    bodies without a credential    16     `BodyBudget`   the oldest body is refused
    large downloads                3 x 20 `Downloader`   the download waits
    large files of emails          3 x 15 `FileMemory`   the email waits in the broker
    sum                           458

The shares are separate, because each must stay usable while another is full. A stranger must not delay a
caller, a slow server of files must not delay an upload, and no priority may wait for a lower one. Only a
worker can give its work back, and only a stranger's body may be refused for a newer one.

The shares are rarely all full. What is left is for brief copies of files, for small bodies, and for the
processes of heavy templates, which need about 40 MiB together and 10 MiB each. If that is not enough, the
kernel kills these processes first, and their calls are repeated.
"""

from typing import Final

SERVICES_BYTES: Final = 145 * 2**20
"""This share is measured, and has no limit."""
MAX_LARGE_BODIES_BYTES: Final = 192 * 2**20
"""It includes the copies of each body. `EmailMemory` takes large emails over SMTP from this share too."""
MAX_ANONYMOUS_BYTES: Final = 16 * 2**20
MAX_DOWNLOADS_BYTES: Final = 20 * 2**20
"""For each priority."""
MAX_EMAIL_FILES_BYTES: Final = 15 * 2**20
"""For each priority, unless `TIDINGS_EMAIL_ATTACHMENT_MEGABYTES` changes it."""
