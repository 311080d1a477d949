"""Django's sessions, which last TTL seconds.

usage: session_site.py URL TTL. It answers each line "ACTION NAME" with a line of JSON.
"""

import json
import sys

import django.conf

django.conf.settings.configure(
    SECRET_KEY="test", SESSION_COOKIE_AGE=int(sys.argv[2]),
    CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": sys.argv[1]}})


def perform(action, name):
    from django.contrib.sessions.backends.cache import SessionStore  # reads the settings
    session = SessionStore(None if action == "login" else name)
    exists = "saves" in session
    if action == "logout":
        session.flush()
    elif action == "login" or (exists and action in ("save", "renew")):  # only a save renews it
        session["saves"] = session.get("saves", 0) + 1
        session.save()
    return session.session_key if action == "login" else exists


for line in sys.stdin:
    print(json.dumps(perform(*line.split())), flush=True)
