import boto3
import pytest
from moto.server import ThreadedMotoServer


@pytest.fixture
def sqs(mys3d, monkeypatch):
    moto = ThreadedMotoServer("127.0.0.1", port=0)
    moto.start()
    host, port = moto.get_host_and_port()
    monkeypatch.setenv("AWS_ENDPOINT_URL_SQS", f"http://{host}:{port}")
    yield boto3.client("sqs")
    moto.stop()


def test_upload_and_notify(mys3d, sqs):
    boto3.client("s3").put_object(Bucket=mys3d.bucket, Key="a", Body=b"1")
    queue = sqs.create_queue(QueueName="uploads")["QueueUrl"]
    sqs.send_message(QueueUrl=queue, MessageBody="a")
    assert sqs.receive_message(QueueUrl=queue)["Messages"][0]["Body"] == "a"
