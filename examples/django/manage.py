"""A shop that welcomes new customers by email.

It needs `pip install ../../clients/python django`.
Run `python manage.py migrate`, then `python manage.py runserver`.
"""

import os
import sys

from django.core.management import execute_from_command_line

os.environ.setdefault("DJANGO_SETTINGS_MODULE", "shop.settings")
execute_from_command_line(sys.argv)
