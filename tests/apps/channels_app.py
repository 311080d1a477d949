"""Both channel layers of channels_redis, with one instance per node (the ports are arguments)."""

import asyncio
import os
import sys

from channels_redis.core import RedisChannelLayer
from channels_redis.pubsub import RedisPubSubChannelLayer

MESSAGES = [{"type": "chat", "text": str(number).ljust(0 if number % 10 else 20_000)}
            for number in range(int(os.environ.get("MESSAGES", 80)))]


async def join(sender, layer):
    """Returns a channel in the group. The pub/sub layer does not await its subscriptions."""
    channel = await layer.new_channel()
    await layer.group_add("room", channel)
    first = asyncio.create_task(layer.receive(channel))
    while not first.done():
        await sender.group_send("room", {"type": "hello"})
        await asyncio.wait([first], timeout=1)
    first.result()
    return channel


async def receive(layer, channel):
    inbox = []
    while len(inbox) < len(MESSAGES):
        message = await layer.receive(channel)
        if message["type"] == "chat":
            inbox.append(message)
    return inbox


async def exercise(kind):
    sender, *layers = (kind(hosts=[f"redis://127.0.0.1:{port}"]) for port in sys.argv[1:])
    channels = [await join(sender, layer) for layer in layers]
    inboxes = asyncio.gather(*map(receive, layers, channels))
    for message in MESSAGES:
        await sender.group_send("room", message)
    assert await inboxes == [MESSAGES] * len(layers)
    for message in MESSAGES:
        await sender.send(channels[0], message)
    assert await receive(layers[0], channels[0]) == MESSAGES
    for layer in (sender, *layers):
        await layer.flush()


if __name__ == "__main__":
    asyncio.run(exercise(RedisChannelLayer))
    asyncio.run(exercise(RedisPubSubChannelLayer))
