"""A TCP proxy between two loopback ports: `proxy.py PORT TARGET_PORT [DELAY_MS]`. The delay applies to each direction."""

import asyncio
import sys
from contextlib import suppress

CHUNK_BYTES, QUEUED_CHUNKS = 1 << 20, 256


async def forward(reader, writer, delay_s):
    queue, loop = asyncio.Queue(QUEUED_CHUNKS), asyncio.get_running_loop()

    async def receive():
        with suppress(OSError):
            while data := await reader.read(CHUNK_BYTES):
                await queue.put((loop.time() + delay_s, data))
        await queue.put(None)

    receiving = asyncio.create_task(receive())
    with suppress(OSError):
        while chunk := await queue.get():
            await asyncio.sleep(chunk[0] - loop.time())
            writer.write(chunk[1])
            await writer.drain()
    receiving.cancel()
    writer.close()


async def serve(port, target, delay_ms=0):
    async def connected(reader, writer):
        try:
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", target, limit=CHUNK_BYTES)
        except OSError:
            writer.close()
            return
        await asyncio.gather(forward(reader, far_writer, delay_ms / 1000), forward(far_reader, writer, delay_ms / 1000))

    server = await asyncio.start_server(connected, "127.0.0.1", port, limit=CHUNK_BYTES)
    print("proxy ready", flush=True)
    await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(serve(*map(int, sys.argv[1:])))
