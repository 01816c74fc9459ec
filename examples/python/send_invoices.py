"""A Django command that every machine may start, and that succeeds once a day.

Put it into an app's `management/commands` folder, and run `manage.py send_invoices`.
"""

import os
from datetime import timedelta

from django.core.management.base import BaseCommand, CommandError

import tenure

# Importing this module, as `manage.py help send_invoices` does, needs no server.
store = tenure.connect(os.environ["TENURE_STORE"], lazy=True)


class Command(BaseCommand):
    help = "Sends today's invoices, unless another machine has done so."

    def handle(self, *args: object, **options: object) -> None:
        try:
            with store.lock("invoices", once_per=timedelta(days=1)) as lease:
                for customer in (1, 2):
                    lease.check()
                    self.stdout.write(f"invoice for customer {customer}")
        except tenure.AlreadyDone:
            self.stdout.write("already sent today")
        except tenure.TenureError as error:
            raise CommandError(error) from error
