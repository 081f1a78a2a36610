"""The rules that keep published figures honest."""
import random
import sys
from pathlib import Path
from types import SimpleNamespace

sys.path.append(str(Path(__file__).parent))
import tables
from warmth import Turn, is_warm

# Three brokers of Kafka 4.4.0 on two cores, in their first 150 s at 500 records a second.
COSTS = [3001, 2968, 3401, 3389, 3411, 3336, 3320, 3852, 3752, 3796, 3748, 3786, 3778, 3630, 3716, 3634, 3238, 3534, 2853, 2672, 2485, 2554]
COMPILING = [.47, .48, .42, .42, .39, .42, .41, .39, .39, .37, .39, .40, .40, .41, .43, .40, .31, .41, .30, .21, .10, .09]


def turns_until_warm(turns):
    return next((count for count in range(len(turns) + 1) if is_warm(turns[:count])), None)


def test_level_cost_is_not_warm_while_the_compilers_work():
    assert turns_until_warm(list(map(Turn, COSTS, COMPILING))) is None


def test_falling_cost_is_not_warm_though_the_compilers_rest_and_a_turn_is_disturbed():
    for disturbed in range(30):
        assert turns_until_warm([Turn(0.95 ** i * (3 if i == disturbed else 1), 0) for i in range(30)]) is None


def test_noise_does_not_keep_a_warm_system_waiting():
    for seed in range(100):
        noise = random.Random(seed)
        level = [Turn(2000 * noise.uniform(0.9, 1.1), 0.3 if i % 5 == 0 else 0.02) for i in range(25)]
        assert turns_until_warm([*map(Turn, COSTS, COMPILING), *level]) >= len(COSTS) + 6


def line(unit="ms", latency=False, warm=True, busy=0.5):
    def result(values, warm, busy):
        return {"turns": [{"x": value, "busy": busy} for value in values], "warm": warm}
    figure = SimpleNamespace(key="x", unit=unit, latency=latency, headline=False, target=SimpleNamespace(limit=0.5, of="kafka"))
    return "x", {"kafka": result([90, 6, 8], warm, busy), "weir": result([1, 2, 4], True, 0.1)}, figure


def test_gain_is_the_median_of_the_pairs_ratios():
    assert "| x | 8 ms (6–90) | 2 ms (1–4) | 3.0 × (2.0–90) |" in tables.gains("", [line()])
    assert "| 0.33 × (0.01–0.50) |" in tables.gains("", [line(unit="/s")])


def test_cold_kafka_gives_no_gain_and_meets_no_target():
    assert "×" not in tables.gains("", [line(warm=False)])
    assert "met" in tables.targets([line()]) and "met" not in tables.targets([line(warm=False)])


def test_saturated_machine_gives_no_gain_in_latency():
    assert "×" not in tables.gains("", [line(latency=True, busy=0.9)])
    assert "×" in tables.gains("", [line(latency=True)]) and "×" in tables.gains("", [line(busy=0.9)])
