"""Classes of Protobuf messages, compiled from the text of a schema."""

import sys

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from harness import command


def compiled(folder, text, message):
    """The class of a message, in a pool of its own, because the versions of a schema have the same names."""
    (folder / "order.proto").write_text(text)
    command(
        [
            sys.executable,
            "-m",
            "grpc_tools.protoc",
            "-I.",
            "--descriptor_set_out=descriptors",
            "--include_imports",
            "order.proto",
        ],
        cwd=folder,
    )
    pool = descriptor_pool.DescriptorPool()
    for file in descriptor_pb2.FileDescriptorSet.FromString((folder / "descriptors").read_bytes()).file:
        pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(message))
