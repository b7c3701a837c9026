"""librdkafka's and franz-go's own tests: those that pass on Apache Kafka, and how to read their scripts' output.

docs/internals/kafka-suite.md says why the others are left out.
"""

import re

LIBRDKAFKA_CLASSIC = """
    0001 0002 0003 0005 0007 0008 0011 0012 0013 0014 0015 0017 0018 0019 0020 0021 0022 0026 0029 0030 0031 0033 0034 0035
    0036 0038 0039 0040 0041 0042 0044 0045 0048 0049 0050 0051 0052 0054 0056 0057 0059 0060 0061 0063 0064 0065 0067 0068
    0069 0070 0073 0075 0076 0081 0082 0083 0084 0085 0086 0088 0089 0090 0091 0093 0094 0098 0099 0102 0103 0112 0113 0114
    0118 0122 0123 0125 0127 0130 0132 0137 0140""".split()
LIBRDKAFKA_KIP_848 = "0018 0022 0026 0029 0030 0033 0050 0056 0069 0089 0091 0102 0103 0118 0122 0130".split()
LIBRDKAFKA_SHARE = "0170 0171 0172 0173 0174 0175 0176 0177 0178 0179 0180 0181 0184 0185".split()
FRANZ = ("TestTxnEtl", "TestGroupETL", "TestGroupSimple", "Test848RegexBrokerResolves", "TestConsumeRegex", "Share")
# This runs before the parallel tests, and makes the suite read the broker's versions. Until then it skips cases of KIP-848.
FRANZ_FIRST = "^TestClient_Produce$"

LIBRDKAFKA_OUTCOME = re.compile(r"^(\d{4}\S*).*? (passed|failed|skipped|too slow) \(\d+ s\)$", re.MULTILINE)
FRANZ_OUTCOME = re.compile(r"^(Test\S+) (PASS|FAIL|SKIP)$", re.MULTILINE)
BROKER_FAILURE = re.compile(r"^moldau (?:has died|stopped with (?!0\b).*)", re.MULTILINE)


def find_problems(printed: str, outcome_pattern: re.Pattern[str], wanted: list[str]) -> list[str]:
    """Each of `wanted` must be part of the name of a test that ran, and every test that ran must have passed."""
    outcomes = outcome_pattern.findall(printed)
    return [*(f"{name}: {outcome}" for name, outcome in outcomes if outcome not in ("passed", "PASS")),
            *(f"{part} didn't run" for part in wanted if not any(part in name for name, _ in outcomes)),
            *BROKER_FAILURE.findall(printed)]
