"""A program for a pod. It knows the store only through its environment, and leaves boto3's retries as they are.

`write BUCKET` writes and reads objects until it is ended, and prints a line for each: what happened, and the key.
`verify BUCKET` reads the objects whose keys are on standard input, and prints a line for each.
"""

import hashlib
import itertools
import signal
import sys
import threading
import uuid
from typing import Any, Final

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

PAUSE_SECONDS: Final = 0.5
SIZES: Final = (200, 30_000, 300_000)
OBJECTS_PER_CONNECTION: Final = 4  # the Service chooses a node for each connection


def body_of(key: str) -> bytes:
    return hashlib.shake_128(key.encode()).digest(int(key.partition("-")[0]))


def write(client: Any, bucket: str) -> None:
    ended = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: ended.set())
    for count, size in enumerate(itertools.cycle(SIZES)):
        key = f"{size}-{uuid.uuid4().hex}"
        try:
            answer = client.put_object(Bucket=bucket, Key=key, Body=body_of(key))
            print("written", key)
            if "VersionId" in answer:
                print("version", key)
            if answer["ResponseMetadata"]["RetryAttempts"]:
                print("retried", key)
            read(client, bucket, key)
        except (BotoCoreError, ClientError) as error:
            print("failed", key, error)
        if count % OBJECTS_PER_CONNECTION == 0:
            client.close()
        if ended.wait(PAUSE_SECONDS):
            return


def read(client: Any, bucket: str, key: str) -> None:
    try:
        answer = client.get_object(Bucket=bucket, Key=key)
    except client.exceptions.NoSuchKey:
        print("lost", key)
        return
    print("read" if answer["Body"].read() == body_of(key) else "lost", key)
    if answer["ResponseMetadata"]["RetryAttempts"]:
        print("retried", key)


def main(task: str, bucket: str) -> None:
    client = boto3.client("s3", config=Config(connect_timeout=10, read_timeout=20))
    if task == "write":
        write(client, bucket)
        return
    for key in sys.stdin.read().split():
        read(client, bucket, key)


if __name__ == "__main__":
    main(*sys.argv[1:])
