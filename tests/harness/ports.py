"""Ports for tests that run side by side."""
import random
import socket

# Below the kernel's ephemeral ports. No recording contains a number in this range that a test could mistake for its port.
PORTS = range(20001, 29000)

_random = random.SystemRandom()
_reservations = []


def _reserve(port):
    reservation = socket.socket(socket.AF_UNIX)
    try:
        reservation.bind(f"\0weir-test-port-{port}")
        with socket.socket() as probe:
            probe.bind(("127.0.0.1", port))
    except OSError:
        reservation.close()
        return False
    _reservations.append(reservation)
    return True


def free_port():
    """A port that stays free for the caller, also while its node is down. An abstract Unix socket with the port's number keeps other
    tests away until this process ends."""
    while True:
        port = _random.choice(PORTS)
        if _reserve(port):
            return port


def free_port_range(count):
    """The first of `count` consecutive ports that stay free for the caller."""
    while True:
        first = free_port()
        if all(map(_reserve, range(first + 1, first + count))):
            return first
