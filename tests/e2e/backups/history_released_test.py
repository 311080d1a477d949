"""The histories in tests/released/history/, which make.py describes, still replay exactly."""
# Test group: check

import json
import pathlib
import tarfile
import tempfile
import unittest

from history_harness import History, Restored
from released_harness import FOLDER, contents


class Released(unittest.TestCase):
    def check(self, sample):
        stored = json.loads(sample.read_text())
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="kvorum-test-")))
        with tarfile.open(sample.with_suffix(".tar.xz")) as archive:
            archive.extractall(folder)
        history = History(folder / "history")
        self.assertEqual([list(period) for period in history.periods()], stored["periods"])
        for seconds, expected in stored["times"]:
            history.replay(seconds, folder / "past.backup")
            cluster = Restored(folder / "past.backup")
            try:
                found = contents(cluster, 1, None, expected["keyspaces"], expected["reads"])
            finally:
                cluster.destroy()
            self.assertEqual(found, expected)

    def test_each_time_of_each_sample_has_the_contents_that_its_cluster_had(self):
        samples = sorted(FOLDER.glob("history/*.json"))
        self.assertTrue(samples, "run tests/released/make.py history")
        for sample in samples:
            with self.subTest(sample.stem):
                self.check(sample)


if __name__ == "__main__":
    unittest.main(verbosity=2)
