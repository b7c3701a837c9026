#include "streams/state/cached_rows.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <map>
#include <random>
#include <string>

#include "streams/state/big_endian.hpp"
#include "streams/state/task_storage.hpp"

namespace moldau::streams {
namespace {

/// Value and timestamp by key.
using model_rows = std::map<std::string, std::pair<std::string, std::int64_t>>;
using model_list = std::vector<std::pair<std::string, std::pair<std::string, std::int64_t>>>;

constexpr std::size_t model_suffix_bytes = 12;

std::string timed_key(std::string_view key, std::int64_t time_ms, std::int32_t number = 0) {
  std::vector<std::byte> suffix;
  append_number(suffix, time_ms);
  append_number(suffix, number);
  return std::string(key).append(as_text(suffix));
}

/// Saved rows that count their reads.
class counted_rows final : public row_source {
 public:
  bool get(bytes_view key, stored_value& into) override {
    ++reads;
    return rows.get(key, into);
  }
  void walk(std::optional<bytes_view> from, std::optional<bytes_view> to, const visitor& visit) override {
    ++reads;
    rows.walk(from, to, visit);
  }
  [[nodiscard]] row_totals totals() const override { return rows.totals(); }

  void save(cached_rows& cache) {
    std::optional<std::string> last;
    cache.for_each_unsaved([&](bytes_view key, std::optional<bytes_view> value, std::int64_t timestamp_ms) {
      EXPECT_LT(last, as_text(key));
      last = as_text(key);
      rows.put(key, value, timestamp_ms);
    });
    cache.mark_saved();
  }

  rows_in_memory rows;
  std::size_t reads = 0;
};

/// A task's storage without RocksDB, quick enough for many seeds.
class model_storage final : public task_storage {
 public:
  model_storage(std::map<std::string, counted_rows>& saved, std::shared_ptr<cache_budget> budget)
      : saved_(saved), budget_(std::move(budget)) {}
  row_map& rows_of(const store_spec& store) override {
    return caches_.try_emplace(store.name, saved_[store.name], budget_).first->second;
  }
  [[nodiscard]] std::optional<store_checkpoint> checkpoint_of(std::string_view) const override { return std::nullopt; }
  result<void> commit(const std::map<std::string, store_checkpoint>&) override {
    for (auto& [name, cache] : caches_) saved_[name].save(cache);
    return {};
  }
  void set_restoring(bool) override {}
  [[nodiscard]] std::size_t uncommitted_bytes() const override {
    std::size_t sum = 0;
    for (const auto& [name, cache] : caches_) sum += cache.uncommitted_bytes();
    return sum;
  }

 private:
  std::map<std::string, counted_rows>& saved_;
  std::shared_ptr<cache_budget> budget_;
  std::map<std::string, cached_rows> caches_;
};

/// Random operations on a key-value store and two stores with row times, which share a budget, and on plain maps.
class model_run {
 public:
  using opener = std::function<std::unique_ptr<task_storage>(std::shared_ptr<cache_budget>)>;

  model_run(unsigned seed, opener open) : random_(seed), open_(std::move(open)) {}

  void run(int steps) {
    reopen();
    for (int step = 0; step < steps && !::testing::Test::HasFailure(); ++step) {
      SCOPED_TRACE(step);
      store& any = stores_.at(below(stores_.size()));
      const std::size_t choice = below(1'000);
      if (choice < 500) {
        change(any, some_key(any));
      } else if (choice < 800) {
        check_get(any, some_key(any));
      } else if (choice < 940) {
        check_walk(any);
      } else if (choice < 960) {
        change_during_walk(any);
      } else if (choice < 980) {
        time_ms_ += static_cast<std::int64_t>(below(6));
        if (any.is_timed) any.rows->expire_before(any.keep_from_ms = std::max(any.keep_from_ms, time_ms_ - 12));
      } else if (choice < 990) {
        write_changelogs();
      } else if (choice < 997) {
        commit();
      } else {
        reopen();
      }
    }
    commit();
    reopen();
  }

 private:
  struct store {
    std::string name;
    bool is_timed = false;
    row_map* rows = nullptr;
    model_rows now = {};
    /// As the changelog has them.
    model_rows logged = {};
    /// As the database has them.
    model_rows committed = {};
    std::int64_t keep_from_ms = 0;
    std::int64_t committed_keep_from_ms = 0;
  };

  std::size_t below(std::size_t bound) { return random_() % bound; }

  /// Many keys are prefixes of others, and some differ only after their first eight bytes.
  std::string some_record_key(std::size_t size_max) {
    std::string key(below(size_max + 1), 'a');
    for (char& each : key) each = std::array{'\0', 'a', 'b', '\xff'}.at(below(4));
    return below(4) == 0 ? "long prefix" + key : key;
  }
  std::int64_t some_time() { return std::max<std::int64_t>(time_ms_ - static_cast<std::int64_t>(below(18)), 0); }
  std::string some_key(const store& of) {
    if (!of.is_timed) return some_record_key(4);
    const std::string key = some_record_key(1);
    const std::int64_t time_ms = some_time();
    return timed_key(key, time_ms, static_cast<std::int32_t>(below(2)));
  }
  /// An expired row may vanish, but must never show another value than its last.
  static bool may_vanish(const store& of, std::string_view key) {
    return of.is_timed && number_at<std::int64_t>(as_bytes(key), key.size() - model_suffix_bytes) < of.keep_from_ms;
  }

  void change(store& of, const std::string& key) {
    ++changes_;
    if (below(4) == 0) {
      of.rows->put(as_bytes(key), {}, changes_);
      of.now.erase(key);
      return;
    }
    std::string value(below(below(200) == 0 ? 70'000 : below(10) == 0 ? 900 : 20), static_cast<char>(changes_));
    of.rows->put(as_bytes(key), as_bytes(value), changes_);
    of.now[key] = {std::move(value), changes_};
  }

  static void check_get(store& of, const std::string& key) {
    stored_value found;
    if (!of.rows->get(as_bytes(key), found)) {
      ASSERT_TRUE(!of.now.contains(key) || may_vanish(of, key));
      return;
    }
    ASSERT_TRUE(of.now.contains(key));
    ASSERT_EQ(std::pair(std::string(as_text(found.bytes)), found.timestamp_ms), of.now.at(key));
  }

  static row_map::visitor collect_into(model_list& seen, std::size_t count_max = SIZE_MAX) {
    return [&seen, count_max](bytes_view key, bytes_view value, std::int64_t timestamp_ms) {
      seen.emplace_back(as_text(key), std::pair(std::string(as_text(value)), timestamp_ms));
      return seen.size() < count_max;
    };
  }

  static void compare(const store& of, const model_list& seen,
                      const std::function<bool(const std::string&)>& is_in_range, std::size_t count_max = SIZE_MAX) {
    model_list expected;
    for (const auto& row : of.now) {
      if (!is_in_range(row.first) || expected.size() == count_max) continue;
      const bool is_next = expected.size() < seen.size() && seen[expected.size()].first == row.first;
      if (is_next || !may_vanish(of, row.first)) expected.emplace_back(row);
    }
    ASSERT_EQ(seen, expected) << of.name;
  }

  void check_walk(store& of) {
    model_list seen;
    const std::size_t count_max = below(3) == 0 ? 1 + below(4) : SIZE_MAX;
    std::string from = some_key(of);
    std::string to = some_key(of);
    const bool is_per_key = of.is_timed && below(4) > 0;
    if (is_per_key) to = timed_key(from.substr(0, from.size() - model_suffix_bytes), some_time() + 6, 1);
    if (to < from) std::swap(from, to);
    if (is_per_key) {
      of.rows->walk_record_key(as_bytes(from), as_bytes(to), collect_into(seen, count_max));
    } else {
      of.rows->walk(as_bytes(from), as_bytes(to), collect_into(seen, count_max));
    }
    const auto is_in_range = [&](const std::string& key) {
      return from <= key && key <= to && (!is_per_key || key.size() == from.size());
    };
    compare(of, seen, is_in_range, count_max);
  }

  /// The visitor changes the current row, uses other stores and walks again. Its walk still shows each row once.
  void change_during_walk(store& of) {
    const store before = of;
    const std::string record_key = some_record_key(1);
    const std::string from = of.is_timed ? timed_key(record_key, 0) : record_key;
    const std::string to = of.is_timed ? timed_key(record_key, INT64_MAX) : record_key + "a";
    model_list seen;
    const auto visit = [&](bytes_view key, bytes_view value, std::int64_t timestamp_ms) {
      collect_into(seen)(key, value, timestamp_ms);
      if (below(2) == 0) change(of, seen.back().first);
      store& other = stores_.at(below(stores_.size()));
      if (&other != &of) change(other, some_key(other));
      check_get(other, some_key(other));
      if (below(8) == 0) check_walk(other);
      EXPECT_EQ(as_text(key), seen.back().first);
      return true;
    };
    if (of.is_timed) {
      of.rows->walk_record_key(as_bytes(from), as_bytes(to), visit);
    } else {
      of.rows->walk(as_bytes(from), as_bytes(to), visit);
    }
    compare(before, seen, [&](const std::string& key) {
      return from <= key && key <= to && (!of.is_timed || key.size() == from.size());
    });
  }

  /// Exactly-once commits do this many times between two saves.
  void write_changelogs() {
    for (store& each : stores_) {
      const auto log = [&](const changelog_record& change) {
        const std::string key(as_text(change.key));
        each.logged.erase(key);
        if (change.value) each.logged[key] = {std::string(as_text(*change.value)), change.timestamp_ms};
        return below(5) > 0;
      };
      for (bool is_done = false; !is_done;) is_done = each.rows->changes()->take(log);
      ASSERT_EQ(each.logged, each.now) << "the changelog of " << each.name;
      ASSERT_FALSE(each.rows->changes()->has_changes());
    }
  }

  void commit() {
    write_changelogs();
    std::map<std::string, store_checkpoint> checkpoints;
    for (store& each : stores_) {
      each.committed = each.logged;
      each.committed_keep_from_ms = each.keep_from_ms;
      checkpoints[each.name] = {.position = changes_};
    }
    const result<void> saved = storage_->commit(checkpoints);
    ASSERT_TRUE(saved) << saved.error().message;
    committed_changes_ = changes_;
    ASSERT_EQ(storage_->uncommitted_bytes(), 0);
    ASSERT_LE(budget_->used_bytes(), limit_bytes_);
  }

  /// Discards the uncommitted changes, as a crash does.
  void reopen() {
    storage_.reset();
    if (budget_) ASSERT_EQ(budget_->used_bytes(), 0);
    limit_bytes_ = std::array<std::size_t, 4>{1'000, 6'000, 40'000, 10'000'000}.at(below(4));
    budget_ = std::make_shared<cache_budget>(limit_bytes_);
    storage_ = open_(budget_);
    for (store& each : stores_) {
      each.rows = &storage_->rows_of({.name = each.name});
      if (each.is_timed) ASSERT_TRUE(each.rows->enable_expiry(model_suffix_bytes));
      each.now = each.logged = each.committed;
      each.keep_from_ms = each.committed_keep_from_ms;
      if (const auto checkpoint = storage_->checkpoint_of(each.name))
        ASSERT_EQ(checkpoint->position, committed_changes_);
      model_list seen;
      each.rows->walk({}, {}, collect_into(seen));
      compare(each, seen, [](const std::string&) { return true; });
    }
  }

  std::mt19937 random_;
  opener open_;
  std::size_t limit_bytes_ = 0;
  std::shared_ptr<cache_budget> budget_;
  std::unique_ptr<task_storage> storage_;
  std::array<store, 3> stores_{store{"table"}, store{"left", true}, store{"right", true}};
  std::int64_t time_ms_ = 0;
  std::int64_t changes_ = 0;
  std::int64_t committed_changes_ = 0;
};

unsigned model_seeds(unsigned usual) {
  const char* const given = std::getenv("MOLDAU_SIM_SEEDS");
  return given == nullptr ? usual : static_cast<unsigned>(std::stoul(given));
}

TEST(CachedRows, BehaveLikeMapsUnderEvictionExpiryCommitsAndCrashes) {
  for (unsigned seed = 1; seed <= model_seeds(12) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    std::map<std::string, counted_rows> saved;
    model_run(seed, [&](const auto& budget) { return std::make_unique<model_storage>(saved, budget); }).run(3'000);
  }
}

/// The write buffers are so small that many commits are ingested as files, and compactions drop expired rows.
TEST(CachedRows, BehaveLikeMapsOverRocksDb) {
  const std::string folder = std::filesystem::temp_directory_path() / ("moldau-model-" + std::to_string(::getpid()));
  for (unsigned seed = 1; seed <= model_seeds(2) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    const auto keeper =
        keep_in_rocksdb(folder, uuid(), [](std::string_view line) { ADD_FAILURE() << line; }, 256 << 10);
    const auto open = [&](const auto& budget) {
      return keeper->open({}, budget, [](const error& why) { ADD_FAILURE() << why.message; }).value();
    };
    model_run(seed, open).run(3'000);
    std::filesystem::remove_all(folder);
  }
}

TEST(CachedRows, ReadNoSavedRowsUntilTheFirstEviction) {
  counted_rows saved;
  const auto budget = std::make_shared<cache_budget>(100'000);
  cached_rows rows(saved, budget);
  saved.reads = 0;
  stored_value found;
  for (int i = 0; i < 5'000; ++i) {
    if (i == 500) EXPECT_EQ(saved.reads, 0);
    const std::string key = std::to_string(i);
    ASSERT_FALSE(rows.get(as_bytes(key), found));
    rows.put(as_bytes(key), as_bytes("value"), i);
    if (rows.uncommitted_bytes() > budget->uncommitted_bytes_max() || i % 1'000 == 100) saved.save(rows);
    ASSERT_LE(budget->used_bytes(), 100'000);
  }
  EXPECT_GT(saved.reads, 0);
  ASSERT_TRUE(rows.get(as_bytes("0"), found));
  EXPECT_EQ(found.timestamp_ms, 0);
}

/// A key-value store with a small cache, whose keys are numbers.
class numbered_store {
 public:
  static constexpr std::size_t limit_bytes = 100'000;

  numbered_store() { reopen(); }
  void reopen() { rows_.emplace(saved, budget); }
  bool has(int number) {
    stored_value found;
    return rows_->get(as_bytes(std::to_string(number)), found);
  }
  /// Looks each key up first, as an aggregate does.
  void add_new(int from, int to) {
    for (int number = from; number < to; ++number) {
      ASSERT_FALSE(has(number)) << number;
      put(number, as_bytes("value"));
    }
    save();
  }
  void erase(int from, int to) {
    for (int number = from; number < to; ++number) put(number, {});
    save();
  }
  void expect_keys(int from, int to) {
    for (int number = from; number < to; ++number) ASSERT_TRUE(has(number)) << number;
  }
  /// How many of 1,000 lookups of absent keys read the saved rows.
  std::size_t reads_for_absent_keys() {
    const std::size_t before = saved.reads;
    for (int i = 0; i < 1'000; ++i) EXPECT_FALSE(has(--absent_));
    return saved.reads - before;
  }

  counted_rows saved;
  std::shared_ptr<cache_budget> budget = std::make_shared<cache_budget>(limit_bytes);

 private:
  void save() {
    saved.save(*rows_);
    ASSERT_LE(budget->used_bytes(), limit_bytes);
  }
  void put(int number, std::optional<bytes_view> value) {
    rows_->put(as_bytes(std::to_string(number)), value, 0);
    if (rows_->uncommitted_bytes() > budget->uncommitted_bytes_max()) save();
  }

  std::optional<cached_rows> rows_;
  int absent_ = 0;
};

TEST(CachedRows, SeldomReadSavedRowsForNewKeysOfAGrowingStore) {
  numbered_store store;
  store.add_new(0, 8'000);
  EXPECT_LT(store.reads_for_absent_keys(), 50);
  store.expect_keys(0, 8'000);
}

TEST(CachedRows, LearnTheSavedKeysAfterARestartWhileRowsChange) {
  numbered_store store;
  store.add_new(0, 4'000);
  store.reopen();
  // Rows are evicted on both sides of the scan's position, which moves only with lookups of absent keys.
  for (int from = 4'000; from < 6'000; from += 100) {
    store.add_new(from, from + 50);
    store.add_new(from + 100'000, from + 100'050);
    store.expect_keys(0, 4'000);
  }
  EXPECT_LT(store.reads_for_absent_keys(), 50);
  for (int from = 4'000; from < 6'000; from += 100) {
    store.expect_keys(from, from + 50);
    store.expect_keys(from + 100'000, from + 100'050);
  }
}

TEST(CachedRows, FilterNoKeysWhileTheBudgetIsTooSmallForThem) {
  numbered_store store;
  store.add_new(0, 15'000);
  EXPECT_EQ(store.reads_for_absent_keys(), 1'000);
  store.expect_keys(0, 15'000);
  store.erase(3'000, 15'000);
  store.add_new(20'000, 22'000);
  EXPECT_LT(store.reads_for_absent_keys(), 50);
  store.expect_keys(0, 3'000);
  store.expect_keys(20'000, 22'000);
}

TEST(CachedRows, CollectGarbageWithoutEvictingRows) {
  counted_rows saved;
  const auto budget = std::make_shared<cache_budget>(100'000'000);
  cached_rows rows(saved, budget);
  rows.put(as_bytes("kept"), as_bytes("1"), 1);
  saved.save(rows);
  saved.reads = 0;
  for (std::size_t i = 0; i < 2'000; ++i) rows.put(as_bytes("k"), as_bytes(std::string(i % 2 * 10'000, 'x')), 1);
  EXPECT_LT(budget->used_bytes(), 1'000'000);
  stored_value found;
  EXPECT_TRUE(rows.get(as_bytes("kept"), found));
  EXPECT_EQ(saved.reads, 0);
}

TEST(CachedRows, OfAJoinExpireWithoutBeingReadOrSaved) {
  counted_rows saved;
  const auto budget = std::make_shared<cache_budget>(100'000'000);
  cached_rows rows(saved, budget);
  no_change_log log;
  const auto made = make_window_store("w", 10, true).make({.rows = rows, .log = log, .logs_from_rows = true});
  auto& windows = dynamic_cast<window_store&>(*made);
  saved.reads = 0;
  for (std::int64_t time_ms = 0; time_ms < 20'000; ++time_ms) {
    const std::string key = std::to_string(time_ms % 2);
    windows.put(as_bytes(key), time_ms, as_bytes("v"), time_ms);
    std::int64_t partners = 0;
    windows.walk(as_bytes(key), 0, time_ms, [&](auto...) { return ++partners > 0; });
    ASSERT_EQ(partners, std::min<std::int64_t>(time_ms / 2 + 1, 5));
    if (time_ms % 1'000 == 999) saved.save(rows);
  }
  EXPECT_EQ(saved.reads, 0);
  EXPECT_EQ(saved.totals().rows, 20 * 10) << "only the rows that were alive at a commit";
  EXPECT_LT(budget->used_bytes(), 20'000);
}

TEST(CachedRows, PassOnTheChangesOfExpiredRowsToTheChangelog) {
  counted_rows saved;
  cached_rows rows(saved, std::make_shared<cache_budget>(1'000));
  no_change_log log;
  const auto made = make_window_store("w", 10, true).make({.rows = rows, .log = log, .logs_from_rows = true});
  auto& windows = dynamic_cast<window_store&>(*made);
  windows.put(as_bytes("k"), 100, as_bytes("new"), 100);
  windows.put(as_bytes("k"), 5, as_bytes("late"), 5);
  windows.put(as_bytes("k"), 101, {}, 101);
  std::vector<std::string> logged;
  EXPECT_TRUE(rows.take([&](const changelog_record& change) {
    logged.emplace_back(as_text(change.value.value_or(as_bytes("null"))));
    return true;
  }));
  EXPECT_THAT(logged, ::testing::ElementsAre("new", "late", "null"));
}

}  // namespace
}  // namespace moldau::streams
