"""Runs the cases of a test file in threads, for tests that mostly wait for other processes."""

import concurrent.futures
import threading
import unittest


class SharedResult:
    """Reports the start of a case together with its outcome, so that the lines do not mix."""

    def __init__(self, result):
        self.result, self.lock, self.started = result, threading.Lock(), set()

    def startTest(self, test):
        pass

    def __getattr__(self, name):
        method = getattr(self.result, name)
        if not callable(method):
            return method

        def call(test, *arguments):
            with self.lock:
                if name != "addDuration" and test.id() not in self.started:
                    self.started.add(test.id())
                    self.result.startTest(test)
                method(test, *arguments)
        return call


class ParallelSuite(unittest.TestSuite):
    """Return it from a file's load_tests(). It calls neither setUpClass() nor setUpModule()."""

    def __init__(self, suites_of_classes, threads):
        super().__init__(case for suite in suites_of_classes for case in suite)
        self.threads = threads

    def run(self, result, debug=False):
        shared = SharedResult(result)
        with concurrent.futures.ThreadPoolExecutor(self.threads) as pool:
            list(pool.map(lambda case: result.shouldStop or case(shared), self))
        return result
