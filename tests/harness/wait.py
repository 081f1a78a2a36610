"""The one way to wait for an event."""
import time

LIMIT = 120  # seconds; a test that passes never comes near it, not even on a busy machine


def until(what, check, seconds=LIMIT, ignore=(), state=None, longest_pause=0.1):
    """Repeats check() until its result is true, and returns that result. Exceptions of the types in `ignore` mean "not yet". If the event
    doesn't occur, the failure shows what state() returns."""
    end, pause, error = time.monotonic() + seconds, min(0.005, longest_pause), None
    while True:
        try:
            if result := check():
                return result
        except ignore as e:
            error = e
        if time.monotonic() > end:
            # CI's summary has only the first line of this message.
            raise AssertionError(f"waited {seconds} s for this: {what}" + (f"; found: {state()}" if state else "")) from error
        time.sleep(pause)
        pause = min(pause * 1.5, longest_pause)
