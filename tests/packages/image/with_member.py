"""with_member.py GROUP PROTOCOL TOPIC COMMAND…: runs the command while a static member of the group reads the topic."""

import subprocess
import sys

from confluent_kafka import Consumer

group, protocol, topic, *command = sys.argv[1:]
member = Consumer(
    {"bootstrap.servers": "localhost:9092", "group.id": group, "group.protocol": protocol, "group.instance.id": "first"}
)
member.subscribe([topic])
while not member.assignment():
    member.poll(0.1)
code = subprocess.run(command, check=False).returncode
member.close()
sys.exit(code)
