"""Python loads this under libfaketime 0.9.10, whose clock_nanosleep makes time.sleep fail."""

import select
import time


def sleep(seconds):
    select.select([], [], [], seconds)


time.sleep = sleep
