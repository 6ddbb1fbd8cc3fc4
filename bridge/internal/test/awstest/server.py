"""Serves moto's SQS, SNS and EventBridge on 127.0.0.1, at the port given as the argument.

Two faults of moto would break the order of FIFO queues, which AWS documents, so this wrapper corrects them:

- Its queues are not thread-safe. Requests therefore run one at a time; a long poll releases the lock while it waits.
- When several messages of a group become visible again, it delivers the last one first. Expired messages are therefore
  released before each receive.

It also removes work that makes moto too slow for backlogs; see speed_up.
"""

import functools
import io
import logging
import re
import select
import sys
import threading
import time

from flask import request
from moto.moto_server.werkzeug_app import create_backend_app
from moto.sqs import models
from werkzeug.serving import run_simple

lock = threading.Condition()
app_of = functools.cache(create_backend_app)
moto_receive = models.SQSBackend.receive_message


def receive_message(self, queue_name, count, wait_seconds, *args):
    deadline = time.monotonic() + wait_seconds
    while True:
        pending = self.get_queue(queue_name).pending_messages
        pending.difference_update([m for m in pending if m.visible])
        messages = moto_receive(self, queue_name, count, 0, *args)
        if messages:
            lock.notify()  # there may be more for the next poll
        if messages or time.monotonic() >= deadline:
            return messages
        lock.wait(0.5)  # visibility timeouts expire without a request
        if select.select([request.environ["werkzeug.socket"]], [], [], 0)[0]:
            return []  # the client has disconnected; a test would only have to wait for the visibility timeout


def app(environ, start_response):
    # A client that is suspended in the middle of a request must not hold the lock.
    environ["wsgi.input"] = io.BytesIO(environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0)))
    service = re.search(r"/(sqs|sns|events)/aws4_request", environ["HTTP_AUTHORIZATION"])[1]
    with lock:
        response = app_of(service)(environ, start_response)
        lock.notify()
        return response


def speed_up():
    """moto computes all attributes of a queue, including its message counts, several times for each message."""

    def on_request(count):
        return property(lambda queue: count.fget(queue) if request.headers.get("X-Amz-Target", "").endswith("GetQueueAttributes") else 0)

    for suffix in ("", "_delayed", "_not_visible"):
        name = "approximate_number_of_messages" + suffix
        setattr(models.Queue, name, on_request(getattr(models.Queue, name)))
    models.camelcase_to_underscores = functools.cache(models.camelcase_to_underscores)
    models.unix_time_millis = lambda: time.time() * 1000


speed_up()
models.SQSBackend.receive_message = receive_message
logging.getLogger("werkzeug").setLevel(logging.WARNING)
run_simple("127.0.0.1", int(sys.argv[1]), app, threaded=True)
