#include <gtest/gtest.h>

#include <map>
#include <random>
#include <set>
#include <thread>

#include "core/values/json.hpp"
#include "sql/serve/copy/subscription.hpp"
#include "sql/serve/query/copy_table.hpp"
#include "sql/serve/tests/sample_view.hpp"

namespace moldau::serve {
namespace {

/// Rows by key, both as JSON.
using rows_by_key = std::map<std::string, std::string>;

rows_by_key read_snapshot(const table_shape& shape, const row_snapshot& from) {
  rows_by_key out;
  for (const row_snapshot::part& part : from.parts) {
    from.for_each_row(part, [&](const stored_row& row) {
      EXPECT_FALSE(out.contains(std::string(row.key)));
      append_json_row(out[std::string(row.key)], shape.fields, row.cells);
    });
  }
  EXPECT_EQ(out.size(), from.row_count);
  return out;
}

/// The same for the view `totals`, by the engine's way. The scan names a column twice.
rows_by_key scan_snapshot(const table_shape& shape, const row_snapshot& from) {
  const auto scan = make_copy_table(shape.columns, from)->scan({0, 1, 2, 0}, {}).value();
  const auto reader = scan->add_reader();
  rows_by_key out;
  while (true) {
    const auto columns = dynamic_cast<sql::stored_row_reader&>(*reader).read_columns(row_store::segment_rows_max);
    if (columns[2].cells.empty()) return out;
    EXPECT_EQ(columns[0].packed, columns[3].packed);
    for (std::size_t row = 0; row < columns[2].cells.size(); ++row) {
      std::string cells;
      for (const sql::stored_column& one : columns.first(3))
        sql::append_cell(cells, one.packed.empty() ? one.cells[row] : one.packed.substr(row * 8, 8));
      const auto id = sql::read_fixed_cell<std::int64_t>(columns[0].packed.substr(row * 8));
      append_json_row(out[sample::key_of(id)], shape.fields, cells);
    }
  }
}

std::optional<std::string> look_up_row(const table_copy& in, std::string_view part) {
  std::string key;
  EXPECT_TRUE(in.shape.append_key(key, {&part, 1}));
  std::optional<std::string> out;
  in.rows.look_up(key, [&](const stored_row* row, const commit_mark&) {
    if (row != nullptr) append_json_row(out.emplace(), in.shape.fields, row->cells);
  });
  return out;
}

std::int64_t end_in(std::string_view id) {
  return std::stoll(std::string(id.substr(id.rfind('.') + 1)));
}

/// A view's topic, and its rows after each commit.
struct view_log {
  void commit(std::mt19937_64& random) {
    // Aborted records take offsets too.
    if (random() % 5 == 0) end += static_cast<std::int64_t>(random() % 4) + 1;
    rows_by_key rows = commits.rbegin()->second;
    for (auto left = (random() % 8) + 1; left > 0; --left) {
      const auto id = static_cast<std::int64_t>(random() % 30);
      sample::record added{end++, sample::key_of(id)};
      if (random() % 4 != 0) added.value = sample::row_of(id, end, std::string(random() % 10 == 0 ? 30'000 : 5, 'x'));
      rows.erase(added.key);
      if (added.value) rows[added.key] = *added.value;
      records.push_back(std::move(added));
    }
    commits[end++] = std::move(rows);
  }

  std::vector<sample::record> records;
  /// By the offset after the commit's last record.
  std::map<std::int64_t, rows_by_key> commits = {{0, {}}};
  std::int64_t end = 0;
};

struct server_process {
  /// Loads a new copy.
  void start(const view_log& log, block_store& blocks) {
    copy = std::make_shared<table_copy>(sample::make_shape(), blocks, /*history_bytes=*/100'000);
    builder.emplace(copy, 1);
    for (next = 0; next < log.records.size(); ++next) ASSERT_TRUE(log.records[next].add_to(*builder));
    ASSERT_TRUE(builder->finish_loading());
  }

  /// A fetch ends anywhere, also between a commit's last record and its marker.
  void fetch(const view_log& log, std::mt19937_64& random) {
    if (next == log.records.size()) return;
    for (auto left = (random() % 12) + 1; left > 0 && next < log.records.size(); --left)
      ASSERT_TRUE(log.records[next++].add_to(*builder));
    const bool has_marker = next == log.records.size() || random() % 2 == 0;
    const std::int64_t after = next == log.records.size() ? log.end : log.records[next].at;
    ASSERT_TRUE(
        builder->reach(partition_id(0), offset(has_marker ? after : log.records[next - 1].at + 1), offset(log.end)));
  }

  std::shared_ptr<table_copy> copy;
  std::optional<copy_builder> builder;
  std::size_t next = 0;
};

struct subscriber {
  void connect(std::size_t to) {
    server = to;
    received.clear();
    std::vector<std::vector<std::string>> parts;
    for (const std::int64_t id : ids) parts.push_back({std::to_string(id)});
    stream.emplace(std::move(parts), last_id);
  }

  [[nodiscard]] rows_by_key select(rows_by_key all) const {
    std::erase_if(
        all, [&](const auto& row) { return !ids.empty() && !std::ranges::contains(ids, row.first, sample::key_of); });
    return all;
  }

  /// Returns whether anything has come.
  bool read(const std::shared_ptr<table_copy>& from, const view_log& log) {
    const auto next = stream->next(from);
    if (!next) {
      ++slow_ends;
      connect(server);
      return true;
    }
    received += as_text(*next);
    if (received.ends_with("\n\n")) apply(std::exchange(received, {}), log);
    return !next->empty();
  }

  void apply(const std::string& event, const view_log& log) {
    const std::size_t data = event.find("\ndata: ") + 7;
    const std::size_t id = event.rfind("\nid: ");
    const std::int64_t before = last_id.empty() ? -1 : end_in(last_id);
    last_id = event.substr(id + 5, event.size() - id - 7);
    const std::int64_t end = end_in(last_id);
    ASSERT_GE(end, before) << "it has gone back in time";
    if (event.starts_with("event: snapshot\n")) {
      ++snapshots;
      rows.clear();
    } else if (ids.empty()) {
      ASSERT_EQ(end, log.commits.upper_bound(before)->first) << "it has missed a commit, or got one twice";
    }
    const connect::value json = values::parse_json(event.substr(data, id - data)).value();
    for (const connect::value& change : json["changes"].items()) {
      rows.erase(values::to_json(change["key"]));
      if (!change["value"].is_null()) rows[values::to_json(change["key"])] = values::to_json(change["value"]);
    }
    ASSERT_TRUE(rows == select(log.commits.at(end)));
  }

  std::vector<std::int64_t> ids;
  std::size_t server = 0;
  std::optional<subscription> stream = {};
  std::string received = {};
  std::string last_id = {};
  rows_by_key rows = {};
  int snapshots = 0;
  int slow_ends = 0;
};

TEST(ServedCopy, AnswersAndSubscribersEqualWholeCommitsThroughKillsAndBreaks) {
  int snapshots = 0;
  int connections = 0;
  int slow_ends = 0;
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937_64 random(seed);
    // With no memory, every full segment goes to disk.
    block_store blocks(seed % 2 == 0 ? 0 : INT64_MAX, testing::TempDir());
    view_log log;
    std::vector<server_process> servers(2);
    for (server_process& one : servers) one.start(log, blocks);
    std::vector<subscriber> subscribers = {{}, {}, {.ids = {1, 2, 29, 77}}, {}};
    for (subscriber& one : subscribers) one.connect(0);
    std::vector<row_snapshot> running_queries;
    for (int step = 0; step < 1200 && !HasFailure(); ++step) {
      server_process& server = servers[random() % 2];
      // The last subscriber is slow.
      subscriber& reader = subscribers[random() % 30 == 0 ? 3 : random() % 3];
      const auto choice = random() % 200;
      if (choice < 30) {
        log.commit(random);
      } else if (choice < 90) {
        server.fetch(log, random);
      } else if (choice < 170) {
        for (int left = 3; left > 0; --left) reader.read(servers[reader.server].copy, log);
      } else if (choice < 180) {
        reader.connect(random() % 2);
        ++connections;
      } else if (choice < 181) {
        server.start(log, blocks);
      } else {
        running_queries.push_back(server.copy->rows.take_snapshot());
        const auto id = static_cast<std::int64_t>(random() % 30);
        const rows_by_key& rows = log.commits.at(end_in(server.copy->rows.mark().id));
        EXPECT_TRUE(scan_snapshot(server.copy->shape, running_queries.back()) == rows);
        const auto row = rows.find(sample::key_of(id));
        EXPECT_EQ(look_up_row(*server.copy, std::to_string(id)),
                  row == rows.end() ? std::nullopt : std::optional(row->second));
      }
    }
    for (const row_snapshot& one : running_queries) {
      EXPECT_TRUE(read_snapshot(servers[0].copy->shape, one) == log.commits.at(end_in(one.mark.id)));
      EXPECT_TRUE(scan_snapshot(servers[0].copy->shape, one) == log.commits.at(end_in(one.mark.id)));
    }
    EXPECT_EQ(blocks.disk_bytes() > 0, seed % 2 == 0);
    for (server_process& one : servers) {
      while (one.next < log.records.size()) one.fetch(log, random);
    }
    for (subscriber& one : subscribers) {
      while (one.read(servers[one.server].copy, log)) ASSERT_FALSE(HasFailure());
      EXPECT_TRUE(one.rows == one.select(log.commits.rbegin()->second));
      snapshots += one.snapshots;
      slow_ends += one.slow_ends;
    }
  }
  EXPECT_GT(slow_ends, 0);
  EXPECT_LT(snapshots, connections) << "most breaks should resume";
}

TEST(ServedCopy, FreesReplacedRows) {
  block_store blocks(INT64_MAX, "");
  {
    row_store rows(blocks);
    std::string cells;
    sql::append_cell(cells, std::string(1000, 'x'));
    std::mt19937_64 random(1);
    for (int commit = 0; commit < 500; ++commit) {
      for (int i = 0; i < 100; ++i) ASSERT_TRUE(rows.stage({.key = std::to_string(random() % 1000), .cells = cells}));
      ASSERT_TRUE(rows.publish({}));
    }
    EXPECT_EQ(rows.size(), 1000U);
    EXPECT_LT(blocks.memory_bytes(), 3'000'000);
  }
  EXPECT_EQ(blocks.memory_bytes(), 0);
}

TEST(ServedCopy, AReaderSeesWholeCommitsWhileTheyAreApplied) {
  // Commit n has the rows n - 9 to n of each group, all with the cells "n". New groups make the index grow.
  constexpr std::uint64_t window = 10;
  const auto key_of = [](std::uint64_t group, std::uint64_t row) {
    return fmt::format(R"({{"g":{},"r":{}}})", group, row);
  };
  block_store blocks(INT64_MAX, "");
  row_store rows(blocks);
  const auto commit = [&](std::uint64_t number) {
    for (std::uint64_t group = 0; group < number; ++group) {
      rows.stage_removal(key_of(group, number - window));
      for (std::uint64_t row = number - window + 1; row <= number; ++row)
        ASSERT_TRUE(rows.stage({.key = key_of(group, row), .cells = std::to_string(number)}));
    }
    ASSERT_TRUE(rows.publish({.sequence = number}));
  };
  commit(window);
  std::atomic<bool> has_ended = false;
  const std::jthread writer([&] {
    for (std::uint64_t number = window + 1; number <= 200; ++number) commit(number);
    has_ended = true;
  });
  for (std::uint64_t round = 0; !HasFailure() && (round == 0 || !has_ended); ++round) {
    const std::uint64_t group = round % 200;
    std::vector<std::string> cells;
    const std::uint64_t number = rows.look_up_all({.prefixes = {fmt::format(R"({{"g":{},)", group)}},
                                                  [&](const stored_row& row) { cells.emplace_back(row.cells); })
                                     .value()
                                     .sequence;
    EXPECT_EQ(cells, std::vector(group < number ? window : 0, std::to_string(number)));
    if (group != 0) continue;
    const row_snapshot snapshot = rows.take_snapshot();
    std::size_t count = 0;
    for (const row_snapshot::part& part : snapshot.parts) {
      snapshot.for_each_row(part, [&](const stored_row& row) {
        count += row.cells == std::to_string(snapshot.mark.sequence) ? 1 : 1'000'000;
      });
    }
    EXPECT_EQ(count, snapshot.mark.sequence * window);
    EXPECT_EQ(count, snapshot.row_count);
  }
}

TEST(ServedCopy, NamesTheRemedyIfTheDiskRefusesItsRows) {
  block_store blocks(0, "/dev/null/folder");
  EXPECT_TRUE(blocks.store("rows").error().message.contains("--data"));
}

struct ServedView : testing::Test {
  void open(std::string_view header) {
    copy = std::make_shared<table_copy>(sample::make_shape(header), blocks);
    builder.emplace(copy, 1);
  }

  block_store blocks{INT64_MAX, ""};
  std::shared_ptr<table_copy> copy;
  std::optional<copy_builder> builder;
};

TEST_F(ServedView, FindsAKeyThatTheViewSpellsInItsOwnTimeZone) {
  constexpr std::string_view header = R"({"name":"v","key":{"at":"timestamptz"},"value":{"at":"timestamptz"}})";
  const std::string key = R"({"at":"2026-01-01T01:00:00+01:00"})";
  open(header);
  ASSERT_TRUE((sample::record{0, key, key, header}.add_to(*builder)));
  ASSERT_TRUE(builder->finish_loading());
  for (const char* const text : {"2026-01-01T00:00:00Z", "2026-01-01 00:00:00+00", "2026-01-01T02:00:00+02:00"})
    EXPECT_EQ(look_up_row(*copy, text), R"({"at":"2026-01-01T00:00:00Z"})") << text;
  ASSERT_TRUE((sample::record{2, key, std::nullopt, header}.add_to(*builder)));
  ASSERT_TRUE(builder->reach(partition_id(0), offset(4), offset(4)));
  EXPECT_EQ(look_up_row(*copy, "2026-01-01T00:00:00Z"), std::nullopt);
}

TEST_F(ServedView, StopsBeforeAValueThatItsSourceTypeDoesNotHold) {
  constexpr std::string_view header =
      R"json({"name":"v","key":{"code":"string"},"value":{"code":"string:CHAR(3)","n":"int64:SMALLINT"}})json";
  const std::string key = R"({"code":"ž  "})";
  const std::string row = R"({"code":"ž  ","n":-32768})";
  open(header);
  ASSERT_TRUE((sample::record{0, key, row, header}.add_to(*builder)));
  ASSERT_TRUE(builder->finish_loading());
  for (const char* const text : {"ž", "ž     "}) EXPECT_EQ(look_up_row(*copy, text), row);
  EXPECT_FALSE((sample::record{2, key, R"({"code":"ž  ","n":32768})", header}.add_to(*builder)));
  EXPECT_FALSE((sample::record{2, key, R"({"code":"ž","n":1})", header}.add_to(*builder)));
}

TEST_F(ServedView, WithoutAKeySendsItsLastRowsInOrderAndThenEveryRow) {
  constexpr std::string_view header = R"({"name":"v","value":{"n":"int64","note":"string"}})";
  open(header);
  std::int64_t end = 0;
  const auto commit = [&](int rows, std::size_t note_bytes) {
    for (; rows > 0; --rows, ++end) {
      const std::string row = fmt::format(R"({{"n":{},"note":"{}"}})", end, std::string(note_bytes, 'x'));
      ASSERT_TRUE((sample::record{end, "", row, header}.add_to(*builder)));
    }
    ASSERT_TRUE(builder->reach(partition_id(0), offset(end), offset(end)));
  };
  // Expects consecutive rows from `first` up to the end, and returns the text.
  const auto read = [&](subscription& from, std::int64_t first) {
    std::string text;
    for (shared_bytes next; !(next = from.next(copy).value()).empty();) text += as_text(next);
    for (std::size_t at = 0; (at = text.find(R"({"key":)", at)) != std::string::npos; ++at, ++first) {
      const std::string wanted = fmt::format(R"({{"key":{{"_offset":{0}}},"value":{{"n":{0},)", first);
      EXPECT_EQ(text.substr(at, wanted.size()), wanted);
      if (HasFailure()) break;
    }
    EXPECT_EQ(first, end);
    return text;
  };
  commit(5, 0);
  ASSERT_TRUE(builder->finish_loading());
  subscription early({}, "");
  EXPECT_FALSE(read(early, 0).contains("truncated"));
  for (int round = 0; round < 5; ++round) {
    commit(700, round == 0 ? 10'000 : 300);
    EXPECT_FALSE(read(early, end - 700).contains("snapshot"));
  }
  subscription late({}, "");
  EXPECT_TRUE(read(late, end - 1000).contains(R"("truncated":true)"));
  EXPECT_FALSE(subscription({{"1"}}, "").next(copy));
}

TEST_F(ServedView, LoadsOverRowsOfEarlierColumnsAndStopsBeforeLaterOnes) {
  constexpr std::string_view other =
      R"({"name":"totals","key":{"id":"int64"},"value":{"id":"int64","total":"string"}})";
  open(sample::header);
  ASSERT_TRUE((sample::record{0, sample::key_of(1), R"({"id":1,"total":"many"})", other}.add_to(*builder)));
  EXPECT_FALSE(builder->finish_loading());
  ASSERT_TRUE((sample::record{2, sample::key_of(1), sample::row_of(1, 5)}.add_to(*builder)));
  ASSERT_TRUE(builder->finish_loading());
  // Another producer's record has no header.
  ASSERT_TRUE((sample::record{4, sample::key_of(1), sample::row_of(1, 666), ""}.add_to(*builder)));
  EXPECT_FALSE((sample::record{6, sample::key_of(1), R"({"id":1,"total":"few"})", other}.add_to(*builder)));
  EXPECT_EQ(look_up_row(*copy, "1"), sample::row_of(1, 5));
}

}  // namespace
}  // namespace moldau::serve
