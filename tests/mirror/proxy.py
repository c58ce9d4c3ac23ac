"""A TCP proxy between two loopback ports: `proxy.py PORT TARGET_PORT`."""

import asyncio
import sys
from contextlib import suppress

CHUNK_BYTES = 1 << 20


async def forward(reader, writer):
    with suppress(OSError):
        while data := await reader.read(CHUNK_BYTES):
            writer.write(data)
            await writer.drain()
    writer.close()


async def serve(port, target):
    async def connected(reader, writer):
        try:
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", target, limit=CHUNK_BYTES)
        except OSError:
            writer.close()
            return
        await asyncio.gather(forward(reader, far_writer), forward(far_reader, writer))

    server = await asyncio.start_server(connected, "127.0.0.1", port, limit=CHUNK_BYTES)
    print("proxy ready", flush=True)
    await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(serve(*map(int, sys.argv[1:])))
