"""Ports for tests that run side by side."""
import random
import socket

_random = random.SystemRandom()
_reservations = []


def free_port():
    """A port that stays free for the caller, also while its node is down. The kernel gives none of this range to outgoing connections,
    and an abstract Unix socket with the port's number keeps other tests away until this process ends."""
    with open("/proc/sys/net/ipv4/ip_local_port_range") as f:
        first_outgoing = int(f.read().split()[0])
    while True:
        port = _random.randrange(10000, max(first_outgoing, 20000))
        reservation = socket.socket(socket.AF_UNIX)
        try:
            reservation.bind(f"\0weir-test-port-{port}")
            with socket.socket() as probe:
                probe.bind(("127.0.0.1", port))
        except OSError:
            reservation.close()
            continue
        _reservations.append(reservation)
        return port
