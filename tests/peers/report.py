"""Prints runs as Markdown tables, and decides whether a side sustained its load."""

import statistics

RATE_TOLERANCE = 0.05
# A side can match the rate while it carries a backlog.
MAX_P99_MS = 1000
BROKER_CPU = {"cpu_us": "Brokers' CPU, µs/msg"}
LATENCIES = {"ack_p50_ms": "Send p50, ms", "ack_p99_ms": "Send p99, ms",
             "p50_ms": "Delivery p50, ms", "p99_ms": "Delivery p99, ms", "p999_ms": "Delivery p99.9, ms"}
MEMORY = {"memory_mib": "Memory, MiB"}


def is_sustained(run: dict) -> bool:
    is_on_rate = abs(run["per_second"] / run["rate"] - 1) <= RATE_TOLERANCE
    return is_on_rate and not has_failures(run) and run["p99_ms"] <= MAX_P99_MS


def print_equal_load(title: str, runs: list[dict], cpu: dict[str, str] = BROKER_CPU) -> None:
    """Prints a table per offered rate, so that a file of results cannot mix them."""
    for rate, at_rate in grouped(runs, "rate").items():
        columns = {"per_second": "Achieved, msg/s"} | cpu | LATENCIES | MEMORY
        print_medians(f"{title}, {rate:,} msg/s offered", at_rate, columns)

        print()
        for side, its in grouped(at_rate, "side").items():
            sustained = sum(map(is_sustained, its))
            warning = "" if 2 * sustained > len(its) else " ITS FIGURES ARE NOT AT EQUAL LOAD; lower --rate."
            print(f"- {side} sustained the load in {sustained} of {len(its)} rounds.{warning}")


def print_saturation(title: str, runs: list[dict]) -> None:
    print_medians(f"{title}, each side at its own highest rate", runs, {"per_second": "msg/s"} | BROKER_CPU | MEMORY)


def print_ratios(runs: list[dict], pairs: list[tuple[str, str]], columns: dict[str, str]) -> None:
    rounds = [{run["side"]: run for run in its} for its in grouped(runs, "round").values()]
    rows = []
    for above, below in pairs:
        complete = [sides for sides in rounds if above in sides and below in sides]
        if complete:
            cells = [spread([sides[above][key] / sides[below][key] for sides in complete]) for key in columns]
            rows.append([f"{above} / {below}", *cells, str(len(complete))])

    if rows:
        headings = [heading.split(",")[0] for heading in columns.values()]
        print_table("Ratios within a round, as median and range", ["Sides", *headings, "Pairs"], rows)


def print_medians(title: str, runs: list[dict], columns: dict[str, str]) -> None:
    rows = [[side, *(cell(its, key) for key in columns), notes(its)] for side, its in grouped(runs, "side").items()]
    print_table(title, ["Side", *columns.values(), "Rounds"], rows)


def print_table(title: str, headings: list[str], rows: list[list[str]]) -> None:
    print(f"\n{title}:\n")
    for cells in [headings, ["---"] * len(headings), *rows]:
        print(f"| {' | '.join(cells)} |")


def cell(runs: list[dict], key: str) -> str:
    # A file of results from an earlier version lacks some figures.
    if any(key not in run for run in runs):
        return "-"
    value = median(runs, key)
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def notes(runs: list[dict]) -> str:
    broker_jit = median(runs, "jit_share")
    client_jit = median(runs, "generator_jit_cpu")
    applies = {
        "disturbed": any(run["foreign_cpu"] > 0.15 for run in runs),
        "sends failed": any(map(has_failures, runs)),
        f"broker JIT {broker_jit:.0%}": broker_jit > 0.05,
        f"client JIT {client_jit:.0%}": client_jit > 0.05,
        "client-bound": median(runs, "generator_cpu") > 0.9,
        "machine saturated": median(runs, "machine_cpu") > 0.9,
    }
    return ", ".join([str(len(runs)), *filter(applies.get, applies)])


def has_failures(run: dict) -> bool:
    return bool(run["failed"] or run.get("unacknowledged"))


def spread(values: list[float]) -> str:
    return f"{statistics.median(values):.2f} ({min(values):.2f}-{max(values):.2f})"


def median(runs: list[dict], key: str) -> float:
    return statistics.median(run.get(key, 0) for run in runs)


def grouped(runs: list[dict], key: str) -> dict[object, list[dict]]:
    groups = {}
    for run in runs:
        groups.setdefault(run[key], []).append(run)
    return groups
