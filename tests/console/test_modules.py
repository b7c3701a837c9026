"""The pages' algorithms, called in the browser."""

import itertools
import random

from browser import BrowserTest
from services import shared_cluster

NODE = {"along": 160, "across": 72}
LABEL = {"along": 104, "across": 44}


class ModuleTest(BrowserTest):
    def setUp(self) -> None:
        self.connect(shared_cluster().console)
        self.open("nodes")

    def test_nothing_overlaps_in_the_layout_of_random_graphs_with_cycles(self) -> None:
        graphs = []
        for seed in range(30):
            choose = random.Random(seed)
            ids = [str(number) for number in range(choose.randint(2, 14))]
            edges = [dict(zip(("from", "to"), choose.sample(ids, 2))) for _ in range(choose.randint(1, 20))]
            graphs.append((ids, edges))
        layouts = self.page.evaluate("""async ([graphs, sizes]) => {
          const { layOut } = await import(new URL("graph_layout.js", location.href));
          const plain = ({ along, across }) => ({ along, across });
          return graphs.map(([ids, edges]) => layOut(ids, edges, sizes)).map(({ nodes, edges, size }) => ({
            size,
            nodes: Object.fromEntries([...nodes].map(([id, centre]) => [id, plain(centre)])),
            edges: edges.map(({ points, label }) => ({ from: points[0], to: points.at(-1), label: plain(label) })),
          }));
        }""", [graphs, {"node": NODE, "label": LABEL, "gap": 10}])

        for seed, ((_, edges), layout) in enumerate(zip(graphs, layouts, strict=True)):
            boxes = [(centre, NODE) for centre in layout["nodes"].values()]
            boxes += [(route["label"], LABEL) for route in layout["edges"]]
            for (centre, size), axis in itertools.product(boxes, NODE):
                self.assertTrue(size[axis] / 2 - 0.01 < centre[axis] < layout["size"][axis] - size[axis] / 2 + 0.01, seed)
            for (one, size), (other, other_size) in itertools.combinations(boxes, 2):
                self.assertTrue(any(abs(one[axis] - other[axis]) >= (size[axis] + other_size[axis]) / 2 for axis in NODE),
                                seed)
            for (edge, route), end in itertools.product(zip(edges, layout["edges"], strict=True), ("from", "to")):
                centre = layout["nodes"][edge[end]]
                self.assertEqual(abs(route[end]["along"] - centre["along"]), NODE["along"] / 2, seed)
                self.assertLess(abs(route[end]["across"] - centre["across"]), NODE["across"] / 2, seed)

    def test_a_comparison_gives_both_texts_back_and_keeps_the_common_lines(self) -> None:
        choose = random.Random(1)
        pairs = [[choose.choices("abc", k=choose.randint(0, 12)) for _ in range(2)] for _ in range(200)]
        pairs += [[list("xabcy"), list("zabcw")], [["a", "b"] * 1500, ["b", "c"] * 1500]]
        results = self.page.evaluate("""async (pairs) => {
          const { diffLines } = await import(new URL("line_diff.js", location.href));
          return pairs.map(([before, after]) => diffLines(before, after));
        }""", pairs)
        for pair, lines in zip(pairs, results, strict=True):
            sides = [[one["text"] for one in lines if one["kind"] != other] for other in ("added", "removed")]
            self.assertEqual(sides, pair)
        self.assertEqual([one["text"] for one in results[-2] if one["kind"] == "same"], list("abc"))

    def test_indenting_json_changes_only_white_space(self) -> None:
        cases = {
            '{"a":1E400,"a":-0.0,"2":[],"1":{}}': '{\n  "a": 1E400,\n  "a": -0.0,\n  "2": [],\n  "1": {}\n}',
            '[ "{, \\": \\\\" , null ]': '[\n  "{, \\": \\\\",\n  null\n]',
            '{"cut":"in an escape \\': '{\n  "cut": "in an escape \\',
        }
        deep = "[" * 20000
        *indented, indented_deep = self.page.evaluate("""async (texts) => {
          const { indentedJson } = await import(new URL("json_text.js", location.href));
          const { render } = await import(new URL("preact.js", location.href));
          return texts.map((text) => {
            const element = document.createElement("pre");
            render(indentedJson(text), element);
            return element.textContent;
          });
        }""", [*cases, deep])
        self.assertEqual(indented, list(cases.values()))
        self.assertEqual("".join(indented_deep.split()), deep)
        self.assertLess(len(indented_deep), 60 * len(deep))

    def test_a_chart_has_the_largest_lines_in_steady_colours_and_leaves_gaps(self) -> None:
        def result(sizes):
            rows = [[f'"2026-01-31T12:0{minute}:00Z"', str(shop), str(size)]
                    for shop, size in sizes.items() for minute in (0, 5)]
            return {"columns": ["minute", "shop", "n"], "rows": rows}

        first, second, widths = self.page.evaluate("""async (results) => {
          const { chooseLines, findSeries } = await import(new URL("sql_chart.js", location.href));
          const { bucketWidth } = await import(new URL("time_axis.js", location.href));
          const colours = new Map();
          const drawn = results.map((one) =>
            Object.fromEntries(chooseLines(findSeries(one), colours).map(({ name, colour }) => [name, colour])));
          const width = (minutes, query) => bucketWidth([0, minutes * 60000], (time) => time, query) / 60000;
          return [...drawn, [width(5, "date_trunc('minute', t)"), width(10, "time_bucket(INTERVAL '5 minutes', t)"),
                             width(7, "FROM v"), width(15, "FROM v")]];
        }""", [result({shop: shop for shop in range(1, 10)}), result({0: 99} | {shop: shop for shop in range(1, 10)})])
        self.assertEqual(list(first), [f"shop {shop}" for shop in range(2, 10)])
        freed = first.pop("shop 2")
        self.assertEqual(second, first | {"shop 0": freed})
        self.assertEqual(widths, [1, 5, 1, 15])
