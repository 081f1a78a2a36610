"""Turns results into tables in Markdown. `results` maps a row's name and then a system to the result of its frame.Measurement."""
from statistics import median

from harness import kafka

SATURATED = 0.7  # of all cores; above it, most of a latency is the wait for one


def values(result, figure_key, of):
    """A figure of each turn of "weir", "kafka" or "floor"."""
    system, part = ("weir", "floor") if of == "floor" else (of, "turns")
    return [turn[figure_key] for turn in result.get(system, {}).get(part, []) if figure_key in turn]


def is_rate(figure):
    return figure.unit.endswith("/s")


def why_no_gain(result, figure):
    """None if weir's figure may be compared with Kafka's."""
    both = [values(result, figure.key, system) for system in ("weir", "kafka")]
    if not all(turns and all(turns) for turns in both):
        return "–"
    if not result["kafka"]["warm"]:
        return "none: Kafka wasn't warm"
    if figure.latency and any(median(values(result, "busy", system)) > SATURATED for system in ("weir", "kafka")):
        return "none: machine saturated"
    return None


def ratios(result, figure, of, to):
    """One for each pair of turns, which were taken one after the other."""
    return [a / b for a, b in zip(values(result, figure.key, of), values(result, figure.key, to))]


def gains_of_pairs(result, figure):
    return ratios(result, figure, "weir", "kafka") if is_rate(figure) else ratios(result, figure, "kafka", "weir")


def number(value):
    return f"{value:.3g}" if value < 100 else f"{value:,.0f}"


def times(pairs):
    def factor(ratio):
        return f"{ratio:.{0 if ratio >= 10 else 1 if ratio >= 1.5 else 2}f}"
    return f"{factor(median(pairs))} × ({factor(min(pairs))}–{factor(max(pairs))})"


def with_unit(value, figure):
    return f"{number(value)} {figure.unit}".removesuffix(" /s").strip()


def cell(result, figure, of):
    turns = values(result, figure.key, of)
    return f"{with_unit(median(turns), figure)} ({number(min(turns))}–{number(max(turns))})" if turns else "–"


def markdown(head, lines):
    return "".join(f"| {' | '.join(line)} |\n" for line in [head, ["---", *["--:"] * (len(head) - 1)], *lines])


def measured(rows, results):
    """A line (what, result, figure) for each figure of the rows that have a result."""
    return [(f"{row.what}: {figure.what}", results[row.name], figure) for row in rows if row.name in results for figure in row.figures]


def headlines(lines):
    """The lines for README.md: the headline figures, and the other figure in which weir gains least."""
    others = [(what, result, figure) for what, result, figure in lines if not figure.headline and not why_no_gain(result, figure)]
    others.sort(key=lambda line: median(gains_of_pairs(*line[1:])), reverse=True)
    return [(what, result, figure) for what, result, figure in lines if figure.headline] + others[-1:]


def gains(title, lines):
    return markdown([title, f"Kafka {kafka.VERSION}", "weir", "weir's gain"],
                    [[what, cell(result, figure, "kafka"), cell(result, figure, "weir"),
                      why_no_gain(result, figure) or times(gains_of_pairs(result, figure))] for what, result, figure in lines])


def builds(row, result):
    """Each build of weir, and its ratio to the first."""
    first = next(iter(result))

    def with_ratio(figure, name):
        has_ratio = name != first and all(values(result, figure.key, first))
        return cell(result, figure, name) + (f": {median(ratios(result, figure, name, first)):.2f} ×" if has_ratio else "")
    return markdown([row.what, *result], [[figure.what, *(with_ratio(figure, name) for name in result)] for figure in row.figures])


def verdict(result, figure):
    target, ours = figure.target, values(result, figure.key, "weir")
    base = values(result, figure.key, target.of) if target.of else [1]
    if not ours or not base or not all(base) or target.of == "kafka" and why_no_gain(result, figure):
        return "–"
    reached = median(ratios(result, figure, "weir", target.of) if target.of else ours)
    is_met = reached >= target.limit if is_rate(figure) else reached <= target.limit
    return ("met" if is_met else "**missed**") + (f": {reached:.2f} ×" if target.of else "")


def targets(lines):
    def wording(figure):
        limit, of = figure.target.limit, {"floor": "the floor", "kafka": "Kafka"}.get(figure.target.of)
        return ("≥ " if is_rate(figure) else "≤ ") + (f"{number(limit)} × {of}" if of else with_unit(limit, figure))
    return markdown(["what", "weir", "floor", "target", "result"],
                    [[what, cell(result, figure, "weir"), cell(result, figure, "floor"), wording(figure), verdict(result, figure)]
                     for what, result, figure in lines if figure.target])


def conditions(rows, results):
    def percent(result, key, system):
        return f"{100 * median(values(result, key, system)):.0f} %" if system in result else "–"

    def line(row, result):
        warm_up = ["–", "–"]
        if row.cost and "kafka" in result:
            warm_up = [f"{result['kafka']['warm_up_s']:.0f} s" + ("" if result["kafka"]["warm"] else ", not enough"),
                       percent(result, "compiling", "kafka")]
        missing = [f" (no result for {system})" for system in row.systems if system not in result]
        return [f"{row.name}: {row.what}{''.join(missing)}", *warm_up, percent(result, "busy", "kafka"), percent(result, "busy", "weir")]
    return markdown(["row", "Kafka's warm-up", "its compilers' share afterwards", "machine busy: Kafka", "weir"],
                    [line(row, results.get(row.name, {})) for row in rows])
