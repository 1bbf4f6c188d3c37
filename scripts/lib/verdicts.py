"""verdicts.py FILE: prints the verdict of each test in a JUnit file of ctest, as VERDICT, a tab, and the test.

A test counts as skipped if any part of it was skipped. Each such part follows in a line "part", a tab, and "TEST: PART".
"""

import re
import sys
from xml.etree import ElementTree

# As cmocka, sessions and scenes, and shell scripts name a part that they skip.
SKIPPED_PART = re.compile(r"^(?:\[  SKIPPED \] (?!.*listed below)|skipped +[\d.]+ s  |SKIPPED: )(.+)$", re.MULTILINE)


def main() -> None:
    for test in ElementTree.parse(sys.argv[1]).iter("testcase"):
        name, skip = test.get("name"), test.find("skipped")
        parts = dict.fromkeys(SKIPPED_PART.findall(test.findtext("system-out", "")))
        # ctest also calls a test skipped if its program is missing, or its fixture has failed.
        if test.get("status") != "run" and (skip is None or not skip.get("message", "").startswith("SKIP_RETURN_CODE")):
            print(f"failed\t{name}")
        elif skip is None and not parts:
            print(f"passed\t{name}")
        else:
            print(f"skipped\t{name}")
            for part in parts or ["all"]:
                print(f"part\t{name}: {part}")


if __name__ == "__main__":
    main()
