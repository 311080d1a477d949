"""PHP's Redis extension on a real cluster."""
# Test group: check

import subprocess
import unittest

from audit_harness import Audited
from harness import DEADLINE, ClusterTest


class Sessions(Audited, ClusterTest):
    def test_phps_sessions_are_locked_at_all_nodes(self):
        """Requests of one visitor at once, each of which reads its session and writes it back."""
        request = """
            for ($i = 0; $i < 20; $i++) {
                session_id('visitor');
                session_start();
                $_SESSION['pages'] = ($_SESSION['pages'] ?? 0) + 1;
                session_write_close();
            }
            echo $_SESSION['pages'];"""
        settings = {"session.save_handler": "redis", "session.use_cookies": 0,
                    "session.cache_limiter": "", "redis.session.locking_enabled": 1,
                    "redis.session.lock_retries": -1, "redis.session.lock_wait_time": 2000}
        flags = [item for name, value in settings.items() for item in ("-d", f"{name}={value}")]
        visits = [subprocess.Popen(
            ["php", *flags, "-d", f"session.save_path=tcp://127.0.0.1:{self.cluster.port(node)}",
             "-r", request], stdout=subprocess.PIPE, text=True) for node in (1, 2, 3)]
        pages = [visit.communicate(timeout=DEADLINE)[0] for visit in visits]
        self.assertEqual(max(map(int, pages)), 60, pages)


if __name__ == "__main__":
    unittest.main(verbosity=2)
