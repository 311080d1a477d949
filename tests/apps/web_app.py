"""One visit to a site with Django's sessions and cache, `limits` and redis-py's default pipeline.

usage: web_app.py URL. It prints how many visits each library has counted.
"""

import json
import sys

import django.conf
import limits
import limits.strategies
import redis

URL = sys.argv[1]
django.conf.settings.configure(
    SECRET_KEY="test", CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache",
                                           "LOCATION": URL}})


def use_session():
    from django.contrib.sessions.backends.cache import SessionStore  # reads the settings
    session = SessionStore()
    session["user"] = "alice"
    session.save()
    session.cycle_key()
    assert SessionStore(session.session_key)["user"] == "alice"
    session.flush()


def cache_visits():
    from django.core.cache import cache
    cache.set_many({"page": "<p>", "list": [1]}, timeout=60)
    assert cache.get_many(["page", "list"]) == {"page": "<p>", "list": [1]}
    assert cache.touch("page", 90) and not cache.add("page", "other")
    cache.delete_many(["page", "list"])
    cache.add("django", 0)
    return cache.incr("django")


def limited_visits():
    storage = limits.storage.storage_from_string(URL)  # the limiter has only a weak reference
    limiter = limits.strategies.FixedWindowRateLimiter(storage)
    limit = limits.parse("100/hour")
    assert limiter.hit(limit, "visitor")
    return 100 - limiter.get_window_stats(limit, "visitor")[1]


def pipelined_visits():
    pipeline = redis.Redis.from_url(URL).pipeline()
    return pipeline.incr("visits").expire("visits", 3600).sadd("seen", "alice").execute()[0]


use_session()
print(json.dumps({"django": cache_visits(), "limits": limited_visits(),
                  "pipeline": pipelined_visits()}))
