"""Every method of Django's cache, with django-redis and with the backend that Django has from 4.0.

usage: django_cache.py URL fill|use. `use` expects what `fill` has stored, and clears it.
"""

import datetime
import sys

import django.conf
from django.core.cache import caches

URL, STEP = sys.argv[1:]
BACKENDS = {"default": "django_redis.cache.RedisCache"}
if django.VERSION >= (4,):
    BACKENDS["builtin"] = "django.core.cache.backends.redis.RedisCache"
PAGES = {f"page{number}": {"number": number} for number in range(1200)}
HOUR = 3600


def use_one_key(cache, key):
    assert cache.add(key, 1) and not cache.add(key, 2)
    assert (cache.incr(key, 5), cache.decr(key)) == (6, 5)
    assert cache.touch(key, HOUR) and cache.touch(key, None)
    assert cache.has_key(key) and cache.get_or_set(key, 0) == 5
    assert cache.incr_version(key) == 2 and key not in cache
    assert cache.decr_version(key, version=2) == 1 and cache.get(key) == 5
    cache.set(key, [key])
    assert cache.get(key) == [key]
    assert cache.delete(key) and cache.get_or_set(key, "new") == "new"


def use_extensions(cache):
    """The methods that only django-redis has."""
    assert sorted(cache.keys("page*")) == sorted(cache.iter_keys("page*")) == sorted(PAGES)
    assert all(0 < cache.ttl(key) <= HOUR for key in list(PAGES)[:50])
    later = datetime.datetime.now() + datetime.timedelta(hours=1)
    for expire, when in ((cache.expire, HOUR), (cache.pexpire, 1000 * HOUR),
                         (cache.expire_at, later), (cache.pexpire_at, later)):
        assert cache.persist("page0") and expire("page0", when) and cache.pttl("page0") > 0
    with cache.lock("lock", timeout=HOUR):
        assert not cache.lock("lock").acquire(blocking=False)
    cache.set_many({f"old{number}": number for number in range(50)}, None)
    assert cache.delete_pattern("old*") == 50 and cache.keys("old*") == []


def use(cache):
    assert cache.get_many([*PAGES, "absent"]) == PAGES
    for number in range(12):
        use_one_key(cache, f"key{number}")
    cache.delete_many(list(PAGES)[::2])
    assert list(cache.get_many(PAGES)) == list(PAGES)[1::2]


django.conf.settings.configure(CACHES={
    name: {"BACKEND": backend, "LOCATION": URL, "KEY_PREFIX": name}
    for name, backend in BACKENDS.items()})
if STEP == "fill":
    for name in BACKENDS:
        caches[name].set_many(PAGES, HOUR)
else:
    use_extensions(caches["default"])
    for name in BACKENDS:
        use(caches[name])
    for name in BACKENDS:
        caches[name].clear()
        assert caches[name].get_many(PAGES) == {}
        caches[name].close()
