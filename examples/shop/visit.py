#!/usr/bin/env python3
"""visit.py HTTP-PORT views pages of shop.py, buys now and then, and prints the median times.

With --forever, it prints nothing, and continues until it is stopped.
"""

import statistics
import sys
import time
import urllib.error
import urllib.request

VIEWS = 300
PRODUCTS = 5
START_TIMEOUT_SECONDS = 20


def milliseconds_for(url: str) -> float:
    started = time.perf_counter()
    with urllib.request.urlopen(url) as response:
        response.read()
    return (time.perf_counter() - started) * 1000


def wait_until_up(url: str) -> None:
    deadline = time.monotonic() + START_TIMEOUT_SECONDS
    while True:
        try:
            milliseconds_for(url)
            return
        except urllib.error.URLError as error:
            if time.monotonic() > deadline:
                sys.exit(f"visit.py: {url}: {error.reason}")
            time.sleep(0.1)


def browse(site: str) -> str:
    views, purchases = [], []
    for visit in range(VIEWS):
        views.append(milliseconds_for(f"{site}/product/{visit % PRODUCTS}"))
        if visit % 10 == 0:
            purchases.append(milliseconds_for(f"{site}/buy/{visit // 10 % PRODUCTS}"))
    page, purchase = statistics.median(views), statistics.median(purchases)
    return f"page {page:.1f} ms, purchase {purchase:.1f} ms"


def main() -> None:
    forever = sys.argv[2:] == ["--forever"]
    if (len(sys.argv) != 2 and not forever) or not sys.argv[1].isdigit():
        sys.exit("usage: visit.py HTTP-PORT [--forever]")
    site = f"http://127.0.0.1:{sys.argv[1]}"
    wait_until_up(f"{site}/product/0")
    try:
        while forever:
            browse(site)
        print(browse(site))
    except OSError as error:
        sys.exit(f"visit.py: {site}: {error}")
    except KeyboardInterrupt:
        sys.exit(130)


if __name__ == "__main__":
    main()
