#!/usr/bin/env python3
"""delay.py ADDRESS PORT TARGET_PORT MILLISECONDS - relays TCP with that round-trip time, where the kernel has no netem.
A connection takes one round trip to open, and carries at most WINDOW bytes in each. There is no slow start."""
import collections
import contextlib
import queue
import socket
import sys
import threading
import time

WINDOW = 2 << 20
ADDRESS, PORT, TARGET_PORT, ROUND_TRIP = sys.argv[1], int(sys.argv[2]), int(sys.argv[3]), int(sys.argv[4]) / 1000


def start(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


def sleep_until(moment):
    time.sleep(max(0, moment - time.monotonic()))


def receive(source, line):
    unacknowledged, total = collections.deque(), 0
    with contextlib.suppress(OSError):
        while data := source.recv(256 << 10):
            line.put((time.monotonic(), data))
            unacknowledged.append((time.monotonic(), len(data)))
            total += len(data)
            while total >= WINDOW:
                sent, size = unacknowledged.popleft()
                sleep_until(sent + ROUND_TRIP)
                total -= size
    line.put(None)


def deliver(line, target):
    with contextlib.suppress(OSError):
        for sent, data in iter(line.get, None):
            sleep_until(sent + ROUND_TRIP / 2)
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)


def relay(client):
    time.sleep(ROUND_TRIP)
    server = socket.create_connection((ADDRESS, TARGET_PORT))
    for source, target in (client, server), (server, client):
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        line = queue.Queue(256)
        start(receive, source, line)
        start(deliver, line, target)


with socket.create_server((ADDRESS, PORT)) as listener:
    while True:
        start(relay, listener.accept()[0])
