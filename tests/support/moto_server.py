"""Serves moto's SNS and SQS on 127.0.0.1 until stdin closes, and prints the port.

moto is not thread-safe: two polls can receive one message. So requests run one at a time, and an empty poll ends
early, which also keeps stopping a consumer quick.
"""

import io
import json
import logging
import sys
import threading
import time

from moto.moto_server.werkzeug_app import create_backend_app
from werkzeug.serving import make_server
from werkzeug.wrappers import Request, Response

# moto's own dispatcher lists a directory for each request, and loads a service only at its first one.
sns, sqs = create_backend_app("sns"), create_backend_app("sqs")
lock = threading.Lock()


@Request.application
def serve(request):
    body, seconds = request.get_data(), 0
    target = request.headers.get("X-Amz-Target")
    if target == "AmazonSQS.ReceiveMessage":
        fields = json.loads(body)
        seconds = fields.get("WaitTimeSeconds", 0)
        body = json.dumps({**fields, "WaitTimeSeconds": 0}).encode()
    environ = {**request.environ, "wsgi.input": io.BytesIO(body), "CONTENT_LENGTH": str(len(body))}
    with lock:
        response = Response.from_app(sqs if target else sns, environ, buffered=True)
    if response.status_code == 200 and b"ReceiptHandle" not in response.data:
        time.sleep(min(seconds, 0.2))
    return response


logging.getLogger("werkzeug").setLevel(logging.CRITICAL)
server = make_server("127.0.0.1", 0, serve, threaded=True)
threading.Thread(target=server.serve_forever, daemon=True).start()
print(server.port, flush=True)
sys.stdin.read()
