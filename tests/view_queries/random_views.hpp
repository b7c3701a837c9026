#pragma once

#include <fmt/format.h>

#include <random>
#include <string>
#include <vector>

#include "checked_view.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::views::test {

/// Queries and records from a seed. Every query has one right answer, because each order in it is total.
class random_views {
 public:
  explicit random_views(std::uint64_t seed) : random_(seed) {}

  std::size_t below(std::size_t end) { return random_() % end; }

  std::string make_query() {
    return expand(
        choose({"<R>", "<R>", "<R>", "<R>",
                "SELECT <K>, <A> AS x, <A> AS y, <A> AS z FROM (<R>) GROUP BY ALL ORDER BY 2",
                "SELECT <A> AS x, <A> AS y FROM (<R>) WHERE <P>", "SELECT s, a + b AS n FROM (<R>)",
                "SELECT a, s, grouping(a, s) AS g, <A> AS x FROM (<R>) GROUP BY ROLLUP (a, s)",
                "SELECT * FROM <T> WHERE <P> AND <P>",
                "SELECT a, max(iso) AS x FROM <T> GROUP BY a HAVING min(iso) < now() - INTERVAL 1 HOUR",
                "SELECT a, a IN (SELECT b FROM (<R>)) AS x, EXISTS (FROM <T> y WHERE y.b = x.a) AS y FROM (<R>) x"}),
        1 + below(3));
  }

  /// A top N with ties, over rows that only come or that also go.
  std::string make_ranking_query() {
    return expand(choose({"SELECT * FROM (<R>) QUALIFY <N> = 1", "SELECT *, <N> AS n FROM (<R>) QUALIFY n <= 3",
                          "SELECT s, n FROM (SELECT *, <N> AS n FROM (<R>)) WHERE n < 3",
                          "SELECT * FROM (<R>) ORDER BY <O> LIMIT 2 OFFSET 1"}),
                  below(2));
  }

  /// Few keys and values, so that rows meet. Some times are late, and some rows are long enough to spread a bag.
  std::vector<memory_record> make_records(std::int64_t clock_us) {
    std::vector<memory_record> records(below(5) == 0 ? below(3) : below(10));
    for (memory_record& record : records) {
      record.topic = choose({"events", "clicks", "orders", "orders", "users"});
      record.key = std::to_string(below(7));
      record.partition = below(8) == 0 ? 1 : 0;
      record.timestamp_ms = clock_us / 1000 - static_cast<std::int64_t>(below(3)) * 1'000'000;
      if (below(6) != 0) record.row = make_row(clock_us);
    }
    return records;
  }

 private:
  std::string choose(std::initializer_list<const char*> options) { return options.begin()[below(options.size())]; }

  connect::value make_row(std::int64_t clock_us) {
    const auto number = [&](std::size_t end) { return static_cast<std::int64_t>(below(end)); };
    const auto maybe = [&](const connect::value& cell) { return below(7) == 0 ? connect::value() : cell; };
    const auto word = [&] {
      return below(4) == 0 ? std::string(700, 'w') + choose({"1", "2"}) : choose({"", "x", "y", "Köln"});
    };
    std::vector<connect::value> items(below(3));
    for (connect::value& item : items) item = maybe(connect::value::map({{"sku", maybe(word())}, {"qty", number(4)}}));
    const double quarters = static_cast<double>(number(9) - 4) / 4;
    return connect::value::map(
        {{"a", maybe(number(4))},
         {"b", maybe(number(7) - 2)},
         {"s", maybe(word())},
         {"d", maybe(connect::parse_decimal(fmt::format("{}.25", number(9) - 3)).value())},
         {"f", maybe(quarters)},
         {"t", maybe(clock_us + (number(12) - 9) * 10 * minute_us)},
         {"iso", maybe(fmt::format("2026-03-28T{}:30:00{}", 20 + below(4), choose({"Z", "+02:10", "-01:20"})))},
         {"mixed", maybe(below(2) == 0 ? connect::value(number(12)) : connect::value(word()))},
         {"items", maybe(connect::value::array(items))},
         {"tags", maybe(connect::value::map({{"kind", maybe(word())}}))}});
  }

  /// Replaces each `<X>`. A relation `<R>` has the columns a, b, s, d, f and t.
  std::string expand(const std::string& pattern, std::size_t depth) {
    std::string out;
    for (std::size_t i = 0; i < pattern.size(); ++i) {
      if (pattern[i] != '<' || i + 2 >= pattern.size() || pattern[i + 2] != '>') {
        out += pattern[i];
        continue;
      }
      // Only the first operand of a join is deep, which keeps the results small.
      out += pattern[i + 1] == 'R' ? expand(choose_relation(depth), std::max<std::size_t>(depth, 1) - 1)
                                   : expand(choose_part(pattern[i + 1]), 0);
      if (pattern[i + 1] == 'R') depth = std::min<std::size_t>(depth, below(2));
      i += 2;
    }
    return out;
  }

  std::string choose_part(char kind) {
    switch (kind) {
      case 'T':
        return choose(
            {"events", "clicks", "topic('orders')", "latest('orders')", "latest('orders')", "latest('users')"});
      case 'K':
        return choose({"a", "s", "a, s", "b % 2 AS k", "f", "time_bucket(INTERVAL 30 MINUTE, t) AS k"});
      case 'P':
        return choose({"a > 0", "b <> 1", "(s LIKE '%x%' OR a IS NULL)", "d BETWEEN -1 AND 4", "f <= 0.5",
                       "a IN (1, 2, 3)", "(a = 1 OR t > now() - INTERVAL 1 HOUR)", "true", "(<C>)", "(<C>)"});
      case 'C':
        return choose({"t > now() - INTERVAL 1 HOUR", "t <= now() - INTERVAL 30 MINUTE",
                       "now() < t + INTERVAL 40 MINUTE", "t BETWEEN ago(INTERVAL 2 HOUR) AND current_timestamp",
                       "t::DATE = current_date", "now() - t < INTERVAL 50 MINUTE",
                       "date_trunc('hour', t) <> date_trunc('hour', now())", "a < minute(now()) // 10",
                       "date_diff('minute', t, now()) < 45", "date_diff('hour', now(), t) >= b",
                       "current_date - t::DATE = 0"});
      case 'I':
        return choose({"iso > now() - INTERVAL 2 HOUR", "iso < '2026-03-28 22:00'", "mixed = 'x'", "mixed LIKE '1%'"});
      case 'A':
        return choose({"count(*)",
                       "count(b)",
                       "sum(b)",
                       "sum(d)",
                       "avg(b)",
                       "avg(d)",
                       "sum(f)",
                       "avg(f)",
                       "min(s)",
                       "max(t)",
                       "min(f)",
                       "max(d)",
                       "count(DISTINCT s)",
                       "sum(DISTINCT b)",
                       "count(*) FILTER (b > 0)",
                       "max(b) FILTER (a = 1)",
                       "arg_max(b + 1, b)",
                       "arg_min(upper(s), s)",
                       "bool_or(b > 2)",
                       "count_if(b > 0)",
                       "count(*) FILTER (now() - t < INTERVAL 50 MINUTE)",
                       "CASE WHEN max(t) < now() - INTERVAL 20 MINUTE THEN 'down' ELSE 'up' END",
                       "median(b)",
                       "quantile_disc(d, 0.9)",
                       "list(b ORDER BY b)",
                       "max([a, b])"});
      case 'J':
        return choose({"JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"});
      case 'E':
        return choose({"x.a = y.a", "x.a = y.b", "x.a = y.a AND x.s = y.s", "x.a IS NOT DISTINCT FROM y.a AND y.b > 0",
                       "x.a + 1 = y.a AND x.b < y.b", "x.f = y.f AND x.b > 0",
                       "x.a = y.a AND y.t BETWEEN x.t AND x.t + INTERVAL 30 MINUTE"});
      case 'O':
        return choose({"t DESC, a, b, s, d, f", "b, s DESC NULLS FIRST, a, d, f, t", "f DESC, d, a, b, s, t",
                       "b - a, a, b, s, d, f, t", "[b, a], s, d, f, t"});
      case 'N':
        return choose({"rank()", "dense_rank()"}) + " OVER (" +
               choose({"PARTITION BY a ORDER BY b DESC", "ORDER BY f NULLS FIRST", "PARTITION BY s ORDER BY a, t",
                       "PARTITION BY a ORDER BY [b]", "ORDER BY s DESC", "PARTITION BY b"}) +
               ")";
      default:
        throw std::invalid_argument("an unknown placeholder");
    }
  }

  std::string choose_relation(std::size_t depth) {
    if (depth == 0) {
      return choose(
          {"SELECT a, b, s, d, f, t FROM <T>", "SELECT a, b, s, d, f, t FROM <T>",
           "SELECT a, b, s, d, f, t FROM <T> WHERE <P>", "SELECT a, b, tags['kind'] AS s, d, f, t FROM <T>",
           "SELECT a, b, s, d, f, t FROM <T> WHERE <I>", "SELECT a, b, s, d, f, date_trunc('hour', iso) AS t FROM <T>",
           "SELECT a, i.qty AS b, i.sku AS s, d, f, t FROM <T>, unnest(items) u(i)",
           "SELECT a, n AS b, i.sku AS s, d, f, t FROM <T> LEFT JOIN unnest(items) WITH ORDINALITY u(i, n) ON true"});
    }
    return choose({
        "SELECT * FROM (<R>) WHERE <P>",
        "SELECT b AS a, unnest([a, b]) AS b, s, d, f, t FROM (<R>)",
        "SELECT a, count(*) AS b, min(s) AS s, sum(d) AS d, sum(f) AS f, max(t) AS t FROM (<R>) GROUP BY a",
        "SELECT * FROM (SELECT a, count(DISTINCT b) AS b, s, max(d) AS d, min(f) AS f, max(t) AS t FROM (<R>) GROUP BY "
        "ALL) WHERE <P>",
        "SELECT DISTINCT a, b % 2 AS b, s, 1.25 AS d, f, date_trunc('hour', t) AS t FROM (<R>)",
        "SELECT x.a, y.b, coalesce(x.s, y.s) AS s, y.d, x.f, y.t FROM (<R>) x <J> (<R>) y ON <E>",
        "SELECT y.a, x.b, y.s, x.d, y.f, x.t FROM (<R>) x <J> (<R>) y ON <E>",
        "SELECT x.* FROM (<R>) x SEMI JOIN (<R>) y ON <E>",
        "SELECT x.* FROM (<R>) x ANTI JOIN (<R>) y ON <E>",
        "SELECT * FROM (<R>) x WHERE EXISTS (FROM (<R>) y WHERE <E>)",
        "SELECT * FROM (<R>) x WHERE NOT EXISTS (FROM (<R>) y WHERE <E>)",
        "SELECT * FROM (<R>) WHERE b NOT IN (SELECT b FROM (<R>) WHERE a = 1)",
        "SELECT * FROM (<R>) x WHERE b NOT IN (SELECT b FROM (<R>) y WHERE y.a = x.a)",
        "SELECT * FROM (<R>) WHERE b >= (SELECT avg(b) FROM (<R>))",
        "SELECT a, (SELECT count(*) FROM (<R>) y WHERE y.a = x.a) AS b, s, d, f, t FROM (<R>) x",
        "SELECT x.a, y.b, x.s, x.d, x.f, y.t FROM (<R>) x ASOF LEFT JOIN (SELECT a, t, max(b) AS b FROM (<R>) GROUP BY "
        "ALL) y "
        "ON x.a = y.a AND x.t >= y.t",
        "SELECT x.a, v.b, x.s, x.d, x.f, x.t FROM (VALUES (1, 5), (2, 6), (2, 7)) v(a, b) <J> (<R>) x ON x.a = v.a",
        "WITH r AS (<R>) SELECT x.a, y.b, x.s, y.d, x.f, y.t FROM r x <J> r y ON <E>",
        "(<R>) UNION ALL (<R>)",
        "(<R>) UNION (<R>)",
        "(<R>) EXCEPT ALL (<R>)",
        "(<R>) INTERSECT (<R>)",
        "SELECT * FROM (<R>) QUALIFY row_number() OVER (PARTITION BY a ORDER BY <O>) = 1",
        "SELECT a, n AS b, s, d, f, t FROM (SELECT *, row_number() OVER (PARTITION BY a ORDER BY <O>) AS n FROM (<R>)) "
        "WHERE n < 4",
        "SELECT DISTINCT ON (s) * FROM (<R>) ORDER BY <O>",
        "SELECT * FROM (<R>) ORDER BY <O> LIMIT 4 OFFSET 1",
        "SELECT a, rank() OVER (PARTITION BY a ORDER BY b) AS b, s, sum(d) OVER (PARTITION BY s ORDER BY t) AS d, f, t "
        "FROM (<R>)",
        "SELECT a, b, s, d, f, lag(t) OVER (PARTITION BY a ORDER BY <O>) AS t FROM (<R>)",
    });
  }

  std::mt19937_64 random_;
};

}  // namespace moldau::views::test
