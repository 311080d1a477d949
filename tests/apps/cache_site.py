"""A cache and sessions with redis-py's default settings. usage: cache_site.py URL.

It prints "count N" for each request, and exits at the first error or wrong value.
"""

import itertools
import sys
import time

import redis

PAGES = [f"python:page{number}" for number in range(12)]
USERS = 50
HOUR = 3600

client = redis.Redis.from_url(sys.argv[1], decode_responses=True)
for number in itertools.count():
    session = f"python:session{number % USERS}"
    visits, _ = client.pipeline().hincrby(session, "visits").expire(session, HOUR).execute()
    assert visits == number // USERS + 1, (session, visits)

    cached = client.mget(PAGES)
    assert cached == [str(number - 1) if number else None] * len(PAGES), (number, cached)
    pipeline = client.pipeline()
    for page in PAGES:
        pipeline.set(page, number, ex=HOUR)
    pipeline.execute()
    assert client.get(PAGES[number % len(PAGES)]) == str(number)
    print("count", number, flush=True)
    time.sleep(0.05)
