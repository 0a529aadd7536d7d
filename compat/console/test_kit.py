"""The kit of the pages, in the browser: formatting, tables, live data, dialogs and charts."""

from collections.abc import Callable
from typing import Any

import pytest
from harness import MARKUP, Cluster, Console
from playwright.sync_api import expect

#: Runs a script with `kit`, an empty `view`, and the argument `given`.
SCRIPT = """async (given) => {
  const kit = await import("/console/kit/index.js");
  const { openView } = await import("/console/kit/view.js");
  window.leave = new AbortController();
  const view = openView(document.querySelector("main"), { session: {}, signal: leave.signal, reload() {} });
  view.heading({ title: "Kit" });
  BODY
}"""
TABLE = """
  const rows = Array.from({ length: 120 }, (_, n) => ({ name: `row-${n}`, size: n === 7 ? null : n }));
  const columns = [
    { key: "name", title: "Name", sortable: true },
    { key: "size", title: "Size", sortable: true, numeric: true },
  ];
  const options = { label: "Rows", search: "Search", sort: "name", columns, rows: () => rows };
  view.root.append(kit.table(view, options).element);
"""
FORMATS = [
    ("bytes", 0, "0 B"),
    ("bytes", 1536, "1.5 KiB"),
    ("bytes", 1024 * 1024 - 1, "1 MiB"),
    ("bytes", None, "–"),
    ("byteRate", 5 << 30, "5 GiB/s"),
    ("compact", 999_999, "1M"),
    ("rate", 0.25, "0.25/s"),
    ("count", 1234567, "1,234,567"),
    ("percent", 0.004, "0.4 %"),
    ("duration", 0, "0 ms"),
    ("duration", 1500, "1.5 s"),
    ("duration", 200_000, "3 min 20 s"),
    ("duration", 7 * 86_400_000, "7 d"),
    ("instant", 1_798_441_262_005, "2026-12-28 07:01:02.005"),
    ("dateTime", 9e18, "9000000000000000000"),
    (
        "json",
        '{"n":12345678901234567890,"n":[1.0,{}],"s":"a,\\"}"}',
        '{\n  "n": 12345678901234567890,\n  "n": [\n    1.0,\n    {}\n  ],\n  "s": "a,\\"}"\n}',
    ),
    ("json", "[" * 100 + "]" * 100, "[" * 100 + "]" * 100),
    ("json", "{broken", None),
]


@pytest.fixture
def blank(dev: Cluster, open_console: Callable[..., Console]) -> Console:
    console = open_console(dev)
    console.goto("#/blank")
    return console


def run(console: Console, body: str, given: Any = None) -> Any:
    return console.page.evaluate(SCRIPT.replace("BODY", body), given)


def test_formats_and_text(blank: Console) -> None:
    found = run(
        blank, "return given.map(([name, value]) => kit.format[name](value));", [list(case) for case in FORMATS]
    )
    assert found == [expected for _, _, expected in FORMATS]
    run(blank, 'view.root.append(kit.h("p", { id: "text" }, given, [null, false, 0]));', MARKUP)
    expect(blank.page.locator("#text")).to_have_text(f"{MARKUP}0")


def test_a_table_keeps_its_state_in_the_address(blank: Console) -> None:
    page, first = blank.page, blank.page.locator("tbody td").first
    run(blank, TABLE)
    page.get_by_role("button", name="Next page").click()
    expect(first).to_have_text("row-50")
    expect(page.get_by_role("button", name="Next page")).to_be_focused()
    page.get_by_role("button", name="Size").click()
    expect(first).to_have_text("row-119")
    page.get_by_role("searchbox").fill("ROW-7")
    expect(page.locator("tbody td:first-child")).to_have_text([*(f"row-{n}" for n in range(79, 69, -1)), "row-7"])
    assert page.url.endswith("#/blank?q=ROW-7&sort=size&desc=1")

    blank.goto("#/blank?page=99&sort=unknown")
    run(blank, TABLE)
    expect(page.get_by_text("101–120 of 120")).to_be_visible()
    assert page.url.endswith("#/blank?page=3")


def test_live_data_keeps_the_focus_survives_errors_and_rests(blank: Console) -> None:
    page = blank.page
    page.clock.install()
    body = """
      window.loads = 0;
      const load = async () => { if (window.broken) throw new Error("It broke."); return ++window.loads; };
      const render = (loads) => [kit.h("p", null, `Load ${loads}`), kit.button("Act", () => {})];
      view.root.append(kit.live(view, { load, render, every: 600_000 }).element);
    """
    run(blank, body)
    page.get_by_role("button", name="Act").focus()
    page.clock.fast_forward(600_000)
    expect(page.get_by_text("Load 2")).to_be_visible()
    expect(page.get_by_role("button", name="Act")).to_be_focused()

    page.evaluate("window.broken = true")
    page.clock.fast_forward(600_000)
    expect(page.get_by_text("It broke.")).to_be_visible()
    expect(page.get_by_text("Load 2")).to_be_visible()

    page.evaluate(
        "window.broken = false; Object.defineProperty(document, 'hidden', { value: true, configurable: true }); 0"
    )
    page.clock.fast_forward(6_000_000)
    assert page.evaluate("loads") == 2
    page.evaluate("delete document.hidden; document.dispatchEvent(new Event('visibilitychange'))")
    expect(page.get_by_text("Load 3")).to_be_visible()
    expect(page.get_by_text("It broke.")).to_have_count(0)

    page.evaluate("leave.abort()")
    page.clock.fast_forward(6_000_000)
    assert page.evaluate("loads") == 3


def test_a_confirmation_needs_the_typed_name(blank: Console) -> None:
    page = blank.page
    body = """
      window.answers = [];
      const question = { title: "Delete?", text: "It is gone for ever.", action: "Delete", typed: "orders" };
      view.root.append(kit.button("Ask", async () => answers.push(await kit.confirm(question))));
    """
    run(blank, body)
    ask = page.get_by_role("button", name="Ask")
    ask.click()
    page.keyboard.type("order\n")
    expect(blank.dialog.get_by_role("alert")).to_contain_text("exactly")
    blank.check()
    page.keyboard.press("Escape")
    expect(ask).to_be_focused()
    ask.click()
    page.keyboard.type("orders\n")
    expect(ask).to_be_enabled()
    assert page.evaluate("answers") == [False, True]


def test_a_chart_shows_gaps_and_single_values(blank: Console) -> None:
    body = """
      const series = [{ name: given, points: [[0, 1024], [60_000, null], [120_000, 3072], [180_000, 2048]] }];
      view.root.append(kit.timeChart({ label: "Bytes", series, format: kit.format.bytes }));
      view.root.append(kit.timeChart({ label: "None", series: [] }));
    """
    run(blank, body, MARKUP)
    chart = blank.page.get_by_role("group", name="Bytes")
    expect(chart.locator(".chart-rule")).to_have_text(["0 B", "1 KiB", "2 KiB", "3 KiB"])
    assert (chart.locator(".chart-line").get_attribute("d") or "").count("M") == 2
    chart.press("Home")
    expect(chart.locator(".chart-tip")).to_have_text(f"00:00:00{MARKUP} 1 KiB")
    expect(blank.page.get_by_role("group", name="None")).to_contain_text("No measurements yet")


def test_a_value_between_gaps_is_a_dot(blank: Console) -> None:
    body = """
      const series = [{ name: "a", points: [[0, 1], [1000, 2], [2000, null], [3000, 3], [4000, null]] }];
      view.root.append(kit.timeChart({ label: "Latency", series }));
    """
    run(blank, body)
    dots = blank.page.get_by_role("group", name="Latency").locator(".chart-dots")
    expect(dots).to_have_attribute("d", "M75.00 0.00h0")
    expect(dots).to_have_css("stroke-width", "6px")


def test_the_scale_and_the_legend_of_a_chart_fit_its_values(blank: Console) -> None:
    body = """
      return given.map(([values, name]) => {
        const series = [{ name: "a", points: values.map((value, index) => [1000 * index, value]) }];
        const chart = kit.timeChart({ label: "Chart", series, format: kit.format[name] });
        const texts = (selector) => [...chart.querySelectorAll(selector)].map((each) => each.textContent).join("|");
        view.root.append(chart);
        return [texts(".chart-rule"), texts(".chart-legend strong"), texts(".chart-empty")];
      });
    """
    cases = [
        ([0, 0], "compact", ["0|1", "0", ""]),
        ([1], "compact", ["0|1", "1", ""]),
        ([0.004], "byteRate", ["0 B/s|1 B/s", "0 B/s", ""]),
        ([2.0**63], "compact", ["0|5E|10E", "9.2E", ""]),
        ([3, None], "compact", ["0|1|2|3", "–", ""]),
        ([None, None], "compact", ["0|1", "–", "No measurements yet"]),
    ]
    assert run(blank, body, [[values, name] for values, name, _ in cases]) == [expected for _, _, expected in cases]


def test_the_lag_of_other_topics_is_never_a_partial_sum(blank: Console) -> None:
    body = """
      const draw = (await import("/console/pages/groups/chart.js")).lagChart();
      return given.map((lags, index) => {
        const topics = lags.map((lag, number) => ({ topic: `t${number}`, lag }));
        const chart = draw({ timestamp_ms: 1000 * index, topics, history: { timestamps_ms: [], topics: {} } });
        return [...chart.querySelectorAll(".chart-legend strong")].at(-1)?.textContent ?? "no line";
      });
    """
    # The last topic never has an offset.
    lags = [[None] * 10, [9] * 7 + [1, 2, None], [9] * 7 + [1, None, None]]
    assert run(blank, body, lags)[1:] == ["3", "–"]


def test_a_new_or_former_topic_leaves_no_gap_in_the_lag_of_other_topics(blank: Console) -> None:
    body = """
      const draw = (await import("/console/pages/groups/chart.js")).lagChart();
      const topics = Object.keys(given).filter((topic) => topic !== "former").map((topic) => ({ topic, lag: 1 }));
      view.root.append(draw({ timestamp_ms: 2000, topics, history: { timestamps_ms: [0, 1000], topics: given } }));
    """
    run(blank, body, {f"t{number}": [9, 9] for number in range(7)} | {"new": [None, 2], "former": [3, None]})
    for key, lag in (("Home", 3), ("ArrowRight", 2)):
        blank.page.get_by_role("group", name="Lag over time").press(key)
        expect(blank.page.locator(".chart-tip")).to_contain_text(f"other topics {lag}")


def test_the_tip_of_a_chart_fits_a_narrow_window(blank: Console) -> None:
    blank.page.set_viewport_size({"width": 400, "height": 900})
    body = """
      const series = [{ name: "long".repeat(50), points: [[0, 1], [1000, 2], [2000, 3]] }];
      view.root.append(kit.timeChart({ label: "Lag", series }));
    """
    run(blank, body)
    for key in ("Home", "ArrowRight"):
        blank.page.get_by_role("group", name="Lag").press(key)
    box = blank.page.locator(".chart-tip").bounding_box()
    assert box and box["x"] + box["width"] <= 400, box


def test_only_a_lost_change_may_have_been_carried_out(blank: Console) -> None:
    blank.page.route("**/api/v1/topics/**", lambda route: route.abort())
    body = "return Promise.all(given.map(([method, path]) => view[method](path).catch((error) => error.message)));"
    reads = [["get", "/topics/t"], ["post", "/topics/t/records/search"], ["post", "/topics/t/trim/preview"]]
    assert run(blank, body, reads) == ["The broker does not answer."] * len(reads)
    changes = [["post", "/topics/search/trim"], ["delete", "/topics/search"]]
    doubt = "The broker does not answer. It may or may not have carried out the request."
    assert run(blank, body, changes) == [doubt] * len(changes)
