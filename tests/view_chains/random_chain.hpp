#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "sql/views/runner/cut.hpp"

/// A chain of five views, and a model that computes each view's rows from the topics' records alone.
namespace moldau::views::test {

/// The columns k, v and t, which each topic and each view has.
using row = std::array<std::int64_t, 3>;

enum class form : std::uint8_t { filter, totals, recent, silent, difference, joined };

inline constexpr std::int64_t recent_ms = 600;
inline constexpr std::int64_t silent_ms = 300;

/// `version` is 1, or 2 for the changed query.
inline std::string print_query(form which, const std::vector<std::string>& inputs, int version) {
  static constexpr auto texts = std::to_array<std::string_view>({
      "SELECT k, v, t FROM {0} WHERE v % 5 <> {2}",
      "SELECT k, (sum(v) + {2})::BIGINT AS v, max(t) AS t FROM {0} GROUP BY k",
      "SELECT k, (count(*) + {2})::BIGINT AS v, max(t) AS t FROM {0} "
      "WHERE make_timestamptz(t * 1000) > now() - INTERVAL {3} MILLISECOND GROUP BY k",
      "SELECT k, {2}::BIGINT AS v, max(t) AS t FROM {0} GROUP BY k "
      "HAVING make_timestamptz(max(t) * 1000) < now() - INTERVAL {4} MILLISECOND",
      "SELECT k, (sum(v) + {2})::BIGINT AS v, max(t) AS t "
      "FROM (SELECT k, v, t FROM {0} UNION ALL SELECT k, -v, t FROM {1}) GROUP BY k",
      "SELECT k, (sum(x.v - coalesce(y.v, 0)) + {2})::BIGINT AS v, max(x.t) AS t "
      "FROM {0} x LEFT JOIN {1} y USING (k) GROUP BY k",
  });
  return fmt::format(fmt::runtime(texts.at(std::to_underlying(which))), inputs.front(), inputs.back(), version,
                     recent_ms, silent_ms);
}

struct chain_view {
  std::string name;
  test::form form;
  std::vector<std::string> inputs;
};

struct written_record {
  topic_partition partition;
  moldau::offset offset;
  test::row row;
  bool is_tombstone = false;
  /// It existed at this time.
  std::int64_t written_ms = 0;
};

/// The topics `a` and `b` have events. `c` and `d` are captured tables, with the key k.
inline const std::map<std::string, int> partition_counts = {{"a", 2}, {"b", 1}, {"c", 1}, {"d", 2}};

inline bool is_table(const std::string& topic) {
  return topic == "c" || topic == "d";
}

class random_chain {
 public:
  /// The first two views read one topic or one database, and the last view joins their readers.
  explicit random_chain(std::uint64_t seed) : random_(seed) {
    using enum form;
    std::vector<std::string> sources = {"a", "b", "c", "d"};
    const auto roots = choose<std::array<const char*, 2>>({{"a", "a"}, {"a", "a"}, {"c", "d"}});
    for (std::size_t i = 0; i < 5; ++i) {
      chain_view made{fmt::format("v{}", i), {}, {}};
      if (i < 2) {
        made.form = choose<form>({filter, totals, recent, silent});
        made.inputs = {roots.at(i)};
      } else {
        made.form = i < 4 ? choose<form>({filter, totals, recent, silent, difference, joined})
                          : choose<form>({difference, joined});
        made.inputs = {views[i < 4 ? i - 2 : 2].name};
        if (made.form >= difference) made.inputs.push_back(i < 4 ? choose(sources) : "v3");
      }
      sources.push_back(made.name);
      views.push_back(std::move(made));
    }
    // A filter's replacement rebuilds its readers, which only a real process does.
    changed_index = static_cast<std::size_t>(below(5));
    if (!has_key(views[changed_index].name)) changed_index = 4;
  }

  std::int64_t below(std::int64_t end) {
    return static_cast<std::int64_t>(random_() % static_cast<std::uint64_t>(end));
  }

  template <typename T>
  T choose(const std::vector<T>& among) {
    return among[static_cast<std::size_t>(below(std::ssize(among)))];
  }

  /// Null for a topic.
  [[nodiscard]] const chain_view* find_view(const std::string& name) const {
    const auto found = std::ranges::find(views, name, &chain_view::name);
    return found == views.end() ? nullptr : &*found;
  }

  /// Whether the topic or view of this name has a row for each key.
  [[nodiscard]] bool has_key(const std::string& name) const {
    const chain_view* const view = find_view(name);
    return view == nullptr ? is_table(name) : view->form != form::filter || has_key(view->inputs[0]);
  }

  [[nodiscard]] bool depends_on(const std::string& name, const std::string& topic) const {
    const chain_view* const view = find_view(name);
    if (view == nullptr) return name == topic;
    return std::ranges::any_of(view->inputs, [&](const std::string& input) { return depends_on(input, topic); });
  }

  /// The sorted rows of a topic or of an expanded query. `changed` names the view with the second version, if any.
  [[nodiscard]] std::vector<row> evaluate(const std::string& name, const cut& at, const std::string& changed) const {
    const chain_view* const view = find_view(name);
    std::vector<row> out = view == nullptr ? read_topic(name, at) : run_query(*view, at, changed);
    std::ranges::sort(out);
    return out;
  }

  [[nodiscard]] std::string describe() const {
    std::string out;
    for (const chain_view& one : views) out += fmt::format("{}: {}\n", one.name, print_query(one.form, one.inputs, 1));
    return out;
  }

  std::vector<chain_view> views;
  /// The view that gets another query.
  std::size_t changed_index = 0;
  std::vector<written_record> records;

 private:
  [[nodiscard]] std::vector<row> read_topic(const std::string& topic, const cut& at) const {
    std::vector<row> out;
    for (const written_record& one : records) {
      if (one.partition.topic != topic || one.offset >= position_in(at.read, one.partition)) continue;
      if (is_table(topic)) std::erase_if(out, [&](const row& earlier) { return earlier[0] == one.row[0]; });
      if (!one.is_tombstone) out.push_back(one.row);
    }
    return out;
  }

  [[nodiscard]] std::vector<row> run_query(const chain_view& view, const cut& at, const std::string& changed) const {
    const std::int64_t version = view.name == changed ? 2 : 1;
    std::vector<row> left = evaluate(view.inputs[0], at, changed);
    if (view.form == form::filter) {
      std::erase_if(left, [&](const row& one) { return one[1] % 5 == version; });
      return left;
    }
    const std::vector<row> right = view.inputs.size() > 1 ? evaluate(view.inputs[1], at, changed) : std::vector<row>();
    std::map<std::int64_t, row> groups;
    const auto add = [&](const row& one, std::int64_t amount) {
      row& group = groups.try_emplace(one[0], row{one[0], version, one[2]}).first->second;
      group[1] += amount;
      group[2] = std::max(group[2], one[2]);
    };
    for (const row& one : left) {
      if (view.form == form::recent) {
        if ((one[2] + recent_ms) * 1000 > at.clock_us) add(one, 1);
      } else if (view.form == form::joined && std::ranges::contains(right, one[0], [](const row& r) { return r[0]; })) {
        for (const row& other : right) add(one, other[0] == one[0] ? one[1] - other[1] : 0);
      } else {
        add(one, view.form == form::silent ? 0 : one[1]);
      }
    }
    if (view.form == form::difference) {
      for (const row& one : right) add(one, -one[1]);
    }
    std::vector<row> out;
    for (const auto& [key, group] : groups) {
      if (view.form != form::silent || (group[2] + silent_ms) * 1000 < at.clock_us) out.push_back(group);
    }
    return out;
  }

  std::mt19937_64 random_;
};

}  // namespace moldau::views::test
