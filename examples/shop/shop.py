#!/usr/bin/python3
"""A Django site that knows only Redis: it caches the parts of its pages, and sells under a lock.

shop.py REDIS-PORT HTTP-PORT serves /product/N and /buy/N.
"""

import sys
from wsgiref.simple_server import make_server

from django.conf import settings
from django.core.cache import cache
from django.core.wsgi import get_wsgi_application
from django.http import HttpRequest, HttpResponse
from django.urls import path

PARTS = ("header", "menu", "title", "pictures", "description", "reviews", "related", "footer")
INITIAL_STOCK = 1000


def render(product: int, part: str) -> str:
    key = f"page:{product}:{part}"
    text = cache.get(key)
    if text is None:
        text = f"<p>{part} of product {product}</p>"
        cache.set(key, text, timeout=60)
    return str(text)


def show(_request: HttpRequest, product: int) -> HttpResponse:
    return HttpResponse("\n".join(render(product, part) for part in PARTS))


def buy(_request: HttpRequest, product: int) -> HttpResponse:
    with cache.lock(f"lock:{product}", timeout=5, sleep=0.01):
        left = cache.get(f"stock:{product}", INITIAL_STOCK) - 1
        cache.set(f"stock:{product}", left, timeout=None)
    return HttpResponse(str(left))


urlpatterns = [path("product/<int:product>", show), path("buy/<int:product>", buy)]


def main() -> None:
    if len(sys.argv) != 3 or not all(port.isdigit() for port in sys.argv[1:]):
        sys.exit("usage: shop.py REDIS-PORT HTTP-PORT")
    settings.configure(
        ROOT_URLCONF=__name__, ALLOWED_HOSTS=["127.0.0.1"], SECRET_KEY="unused",
        CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache",
                            "LOCATION": f"redis://127.0.0.1:{sys.argv[1]}/0"}})
    make_server("127.0.0.1", int(sys.argv[2]), get_wsgi_application()).serve_forever()


if __name__ == "__main__":
    main()
