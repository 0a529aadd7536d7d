"""Tests that the proxy waits between the last response of a broker and the end of the connection."""

import contextlib
import queue
import socket
import struct
import types
import unittest
from unittest import mock

import slow_link

DEADLINE_SECONDS = 60
RESPONSE = b"\x17\x03\x03\x01\x02" + bytes(258)
CLOSE_NOTIFY = b"\x17\x03\x03\x00\x13" + bytes(19)


class SlowLink(unittest.TestCase):
    def connect(self, split):
        """Connects through a proxy whose delays last until `passed_on` ends them."""
        self.waiting, self.go_on = queue.Queue(), queue.Queue()
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        stack.enter_context(mock.patch.object(slow_link, "time", types.SimpleNamespace(sleep=self.sleep)))
        listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        host, port = stack.enter_context(slow_link.to(f"127.0.0.1:{listener.getsockname()[1]}", split)).split(":")
        self.client = stack.enter_context(socket.create_connection((host, int(port)), DEADLINE_SECONDS))
        self.broker = stack.enter_context(listener.accept()[0])

    def sleep(self, seconds):
        if seconds:
            self.waiting.put(None)
            self.go_on.get(timeout=DEADLINE_SECONDS)

    def passed_on(self):
        """Returns what the client gets after the next delay."""
        self.waiting.get(timeout=DEADLINE_SECONDS)
        self.go_on.put(None)
        return self.client.recv(1 << 16)

    def test_a_response_and_the_end_of_tls_in_one_segment_arrive_apart(self):
        self.connect(slow_link.tls_records)
        self.broker.sendall(RESPONSE + CLOSE_NOTIFY)
        self.broker.close()
        self.assertEqual(self.passed_on(), RESPONSE)
        self.assertEqual(self.passed_on(), CLOSE_NOTIFY)
        self.assertEqual(self.passed_on(), b"")

    def test_a_reset_is_delayed(self):
        self.connect(slow_link.as_received)
        self.broker.sendall(RESPONSE)
        self.assertEqual(self.passed_on(), RESPONSE)
        self.broker.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.broker.close()
        self.assertEqual(self.passed_on(), b"")
