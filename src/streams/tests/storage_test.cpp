#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/table.h>
#include <unistd.h>
#if __has_include(<rocksdb/advanced_cache.h>)
#include <rocksdb/advanced_cache.h>
#endif

#include <filesystem>
#include <fstream>
#include <map>
#include <random>
#include <string>

#include "streams/state/changelog_buffer.hpp"
#include "streams/state/rocks_expiry.hpp"
#include "streams/state/rocks_tables.hpp"
#include "streams/state/task_storage.hpp"

namespace moldau::streams {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

/// "key=value" of every row.
std::vector<std::string> rows_in(row_map& rows, std::optional<std::string_view> from = {},
                                 std::optional<std::string_view> to = {}) {
  std::vector<std::string> out;
  rows.walk(from ? std::optional(as_bytes(*from)) : std::nullopt, to ? std::optional(as_bytes(*to)) : std::nullopt,
            [&](bytes_view key, bytes_view value, std::int64_t) {
              out.push_back(std::string(as_text(key)) + "=" + std::string(as_text(value)));
              return true;
            });
  return out;
}

void put(row_map& rows, std::string_view key, std::string_view value) {
  rows.put(as_bytes(key), as_bytes(value), 7);
}

TEST(ChangelogBuffer, KeepsEachKeysLastChange) {
  changelog_buffer log;
  log.write({.key = as_bytes("a"), .value = as_bytes("1"), .timestamp_ms = 1});
  log.write({.key = as_bytes("b"), .value = as_bytes("2"), .timestamp_ms = 2});
  log.write({.key = as_bytes("a"), .value = {}, .timestamp_ms = 3});
  std::vector<std::string> seen;
  const auto add = [&](const changelog_record& change) {
    seen.push_back(std::string(as_text(change.key)) + (change.value ? std::string(as_text(*change.value)) : "-") +
                   std::to_string(change.timestamp_ms));
    return false;
  };
  EXPECT_FALSE(log.take(add));
  EXPECT_TRUE(log.take(add));
  EXPECT_THAT(seen, ElementsAre("a-3", "b22"));
  EXPECT_EQ(log.size_bytes(), 0);
}

TEST(WindowStore, DeletesExpiredRowsAsItGoesAndNoOthers) {
  rows_in_memory rows;
  no_change_log log;
  const auto made = make_window_store("w", 100).make({rows, log});
  auto& windows = dynamic_cast<window_store&>(*made);
  stored_value found;
  for (std::int64_t time_ms = 0; time_ms < 30'000; ++time_ms) {
    windows.put(as_bytes("k"), time_ms, as_bytes("v"), time_ms);
    ASSERT_EQ(windows.get(as_bytes("k"), time_ms - 99, found), time_ms >= 99);
    ASSERT_LT(rows.totals().rows, 10'000);
  }
}

TEST(WindowStore, KeepsTheWindowsOfUncommittedRecordsWhenItsChangelogIsAhead) {
  rows_in_memory rows;
  no_change_log log;
  const auto made = make_window_store("w", 100).make({.rows = rows, .log = log, .committed_time_ms = 50});
  const auto row_at = [](char start) { return "k" + std::string(6, '\0') + start + std::string(5, '\0'); };
  made->restore({.key = as_bytes(row_at(0)), .value = as_bytes("8")});
  made->restore({.key = as_bytes(row_at(4)), .value = as_bytes("1")});
  stored_value found;
  EXPECT_TRUE(dynamic_cast<window_store&>(*made).get(as_bytes("k"), 0, found));
  EXPECT_TRUE(dynamic_cast<window_store&>(*made).get(as_bytes("k"), 1'024, found));
}

/// Databases in a folder that goes with the test.
class RocksStorage : public ::testing::Test {
 protected:
  void TearDown() override { std::filesystem::remove_all(folder_); }
  std::unique_ptr<storage_keeper> keeper() {
    return keep_in_rocksdb(folder_, uuid(), [this](std::string_view line) { log_.emplace_back(line); });
  }
  static std::unique_ptr<task_storage> open(storage_keeper& from) {
    auto opened = from.open({1, 2}, std::make_shared<cache_budget>(1'000'000),
                            [](const error& why) { ADD_FAILURE() << why.message; });
    EXPECT_TRUE(opened) << opened.error().message;
    return *std::move(opened);
  }

  /// Its name contains "lock", which must not be taken for the reason of a failure.
  std::string folder_ = std::filesystem::temp_directory_path() / ("moldau-blocks-" + std::to_string(::getpid()));
  std::vector<std::string> log_;
  store_spec store_ = make_key_value_store("words");
};

TEST_F(RocksStorage, StandsAtTheLastCommitAfterARestart) {
  const auto from = keeper();
  {
    const auto storage = open(*from);
    row_map& rows = storage->rows_of(store_);
    put(rows, "a", "1");
    put(rows, "b", "1");
    ASSERT_TRUE(storage->commit({{"words", {.position = 41}}}));
    put(rows, "a", "2");
    rows.put(as_bytes("b"), {}, 8);
    EXPECT_THAT(rows_in(rows), ElementsAre("a=2"));
  }
  const auto storage = open(*from);
  EXPECT_THAT(rows_in(storage->rows_of(store_)), ElementsAre("a=1", "b=1"));
  EXPECT_EQ(storage->checkpoint_of("words").value().position, 41);
  EXPECT_EQ(from->stored_tasks(), (std::map<task_id, std::int64_t>{{{1, 2}, 41}}));
}

TEST_F(RocksStorage, RestoredRowsReachTheDiskWithTheirPosition) {
  const auto from = keeper();
  {
    const auto storage = open(*from);
    row_map& rows = storage->rows_of(store_);
    storage->set_restoring(true);
    const std::string large(9 * 1024 * 1024, 'x');
    put(rows, "a", large);
    put(rows, "b", "1");
    EXPECT_GT(storage->uncommitted_bytes(), large.size());
    ASSERT_TRUE(storage->commit({{"words", {.position = 41}}}));
    put(rows, "a", "2");
    rows.put(as_bytes("b"), {}, 8);
    ASSERT_TRUE(storage->commit({{"words", {.position = 43}}}));
    storage->set_restoring(false);
    put(rows, "c", "3");
    EXPECT_THAT(rows_in(rows), ElementsAre("a=2", "c=3"));
  }
  const auto storage = open(*from);
  EXPECT_THAT(rows_in(storage->rows_of(store_)), ElementsAre("a=2"));
  EXPECT_EQ(storage->checkpoint_of("words").value().position, 43);
}

TEST_F(RocksStorage, ASaveInStepsAndTheLaterChangesGiveTheCommittedRows) {
  constexpr std::uint32_t keys = 70'000;
  using row_set = std::map<std::string, std::string>;
  const auto read = [](row_map& rows) {
    row_set out;
    rows.walk({}, {}, [&](bytes_view key, bytes_view value, std::int64_t) {
      out.emplace_hint(out.end(), as_text(key), as_text(value));
      return true;
    });
    return out;
  };
  const auto from = keeper();
  for (const bool saves_again : {false, true}) {
    ASSERT_TRUE(from->wipe({1, 2}));
    auto storage = from->open({1, 2}, std::make_shared<cache_budget>(64'000'000), {}).value();
    row_map* rows = &storage->rows_of(store_);
    row_set expected;
    std::vector<std::pair<std::string, std::optional<std::string>>> changelog;
    const auto change = [&](std::uint32_t number, const std::optional<std::string>& value) {
      const std::string key = "key-" + std::to_string(number);
      rows->put(as_bytes(key), value ? std::optional(as_bytes(*value)) : std::nullopt, 7);
      if (value) expected[key] = *value;
      if (!value) expected.erase(key);
    };
    const auto commit = [&] {
      rows->changes()->take([&](const changelog_record& each) {
        changelog.emplace_back(as_text(each.key),
                               each.value ? std::optional<std::string>(as_text(*each.value)) : std::nullopt);
        return true;
      });
      return std::map<std::string, store_checkpoint>{{"words", {.position = std::ssize(changelog)}}};
    };
    for (std::uint32_t i = 0; i < keys; ++i) change(i * 7'919 % keys, std::string(100, 'a'));
    std::mt19937 random(1);
    int steps = 0;
    for (; !storage->commit_in_steps(commit()).value(); ++steps) {
      for (int i = 0; i < 3'000; ++i) {
        const auto number = static_cast<std::uint32_t>(random() % (keys + 1'000));
        change(number, i % 3 == 0 ? std::nullopt : std::optional(std::string(random() % 200, 'b')));
      }
    }
    EXPECT_GE(steps, 3);
    EXPECT_EQ(storage->checkpoint_of("words").value().position, keys);
    EXPECT_FALSE(rows->changes()->has_changes());
    if (saves_again) {
      ASSERT_TRUE(storage->commit(commit()));
    }

    storage.reset();
    storage = open(*from);
    rows = &storage->rows_of(store_);
    row_set found = read(*rows);
    for (auto at = static_cast<std::size_t>(storage->checkpoint_of("words")->position); at < changelog.size(); ++at) {
      const auto& [key, value] = changelog[at];
      if (value) found[key] = *value;
      if (!value) found.erase(key);
    }
    EXPECT_TRUE(found == expected) << saves_again;
  }
}

TEST_F(RocksStorage, ACommitReplacesAnUnfinishedSave) {
  const auto from = keeper();
  {
    const auto storage = open(*from);
    row_map& rows = storage->rows_of(store_);
    put(rows, "a", std::string(9 * 1024 * 1024, 'x'));
    put(rows, "b", "1");
    ASSERT_TRUE(rows.changes()->take([](const changelog_record&) { return true; }));
    ASSERT_FALSE(storage->commit_in_steps({{"words", {.position = 2}}}).value());
    put(rows, "a", "2");
    ASSERT_TRUE(storage->commit({{"words", {.position = 3}}}));
  }
  const auto storage = open(*from);
  EXPECT_THAT(rows_in(storage->rows_of(store_)), ElementsAre("a=2", "b=1"));
  EXPECT_EQ(storage->checkpoint_of("words").value().position, 3);
}

TEST_F(RocksStorage, ADamagedDatabaseBeginsEmpty) {
  const auto from = keeper();
  {
    const auto storage = open(*from);
    put(storage->rows_of(store_), "a", "1");
    ASSERT_TRUE(storage->commit({{"words", {.position = 41}}}));
  }
  for (const auto& file : std::filesystem::directory_iterator(folder_ + "/1_2")) {
    if (file.path().filename().string().starts_with("MANIFEST")) std::ofstream(file.path()) << "nonsense";
  }
  const auto storage = open(*from);
  EXPECT_THAT(rows_in(storage->rows_of(store_)), IsEmpty());
  EXPECT_EQ(storage->checkpoint_of("words"), std::nullopt);
  EXPECT_THAT(log_, ElementsAre(::testing::HasSubstr("is damaged and will be restored")));
}

TEST_F(RocksStorage, ADatabaseWithoutItsTableFilesBeginsEmpty) {
  const auto from = keeper();
  {
    const auto storage = open(*from);
    storage->set_restoring(true);
    constexpr std::size_t large_bytes = 9'000'000;
    put(storage->rows_of(store_), "a", std::string(large_bytes, 'x'));
    ASSERT_TRUE(storage->commit({{"words", {.position = 41}}}));
    storage->set_restoring(false);
  }
  for (const auto& file : std::filesystem::directory_iterator(folder_ + "/1_2")) {
    if (file.path().extension() == ".sst") std::filesystem::remove(file.path());
  }
  const auto storage = open(*from);
  EXPECT_THAT(rows_in(storage->rows_of(store_)), IsEmpty());
  EXPECT_EQ(storage->checkpoint_of("words"), std::nullopt);
}

/// A crash between RocksDB's link and its unlink leaves the staged file as a second name of a table file.
TEST_F(RocksStorage, AStagedFileThatACrashLeftBehindDoesNoHarm) {
  const auto from = keeper();
  const std::string large(3'000'000, 'x');
  for (const char* key : {"a", "b"}) {
    auto storage = open(*from);
    EXPECT_FALSE(std::filesystem::exists(folder_ + "/1_2/commit-0"));
    put(storage->rows_of(store_), key, large);
    ASSERT_TRUE(storage->commit({{"words", {.position = 41}}}));
    storage.reset();
    std::filesystem::path table_file;
    for (const auto& file : std::filesystem::directory_iterator(folder_ + "/1_2")) {
      if (file.path().extension() == ".sst") table_file = file.path();
    }
    std::filesystem::create_hard_link(table_file, folder_ + "/1_2/commit-0");
  }
  const auto storage = open(*from);
  EXPECT_TRUE(rows_in(storage->rows_of(store_)) == (std::vector{"a=" + large, "b=" + large}));
}

TEST_F(RocksStorage, CompactionDropsExpiredRowsAndNoOthers) {
  const auto expiry = std::make_shared<rocks_expiry>();
  rocksdb::Options options;
  options.create_if_missing = true;
  options.compaction_filter_factory = expiry;
  rocksdb::DB* opened = nullptr;
  ASSERT_TRUE(rocksdb::DB::Open(options, folder_, &opened).ok());
  const std::unique_ptr<rocksdb::DB> db(opened);
  const auto row_at = [](char time) { return "k" + std::string(7, '\0') + time + std::string(4, '\0'); };
  const auto survives = [&](const std::string& key) {
    std::string value;
    EXPECT_TRUE(db->Put({}, key, "v").ok() && db->CompactRange({}, nullptr, nullptr).ok());
    return db->Get({}, key, &value).ok();
  };
  expiry->set(1, {.suffix_bytes = 12, .keep_from_ms = 100});
  EXPECT_TRUE(survives(row_at(9))) << "the limit of another store";
  expiry->set(0, {.suffix_bytes = 12, .keep_from_ms = 10});
  EXPECT_FALSE(survives(row_at(9)));
  EXPECT_TRUE(survives(row_at(10)));
}

TEST_F(RocksStorage, PinsIndexesAndFiltersInHalfOfTheCacheAtMost) {
  constexpr std::size_t cache_bytes = 200'000;
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = rocksdb::NewLRUCache(cache_bytes, 0);
  table.cache_index_and_filter_blocks = true;
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  rocksdb::Options options;
  options.create_if_missing = options.fail_if_options_file_error = options.disable_auto_compactions = true;
  options.compression = rocksdb::kNoCompression;
  options.table_factory = make_table_factory(table);
  rocksdb::DB* opened = nullptr;
  ASSERT_TRUE(rocksdb::DB::Open(options, folder_, &opened).ok());
  const std::unique_ptr<rocksdb::DB> db(opened);
  // The files' filters take 150,000 bytes.
  for (int file = 0; file < 12; ++file) {
    rocksdb::WriteBatch rows;
    for (int i = 0; i < 10'000; ++i) ASSERT_TRUE(rows.Put(std::to_string(i), std::string(50, 'v')).ok());
    ASSERT_TRUE(db->Write({}, &rows).ok() && db->Flush({}).ok());
  }
  EXPECT_GT(table.block_cache->GetPinnedUsage(), cache_bytes / 4);
  EXPECT_LE(table.block_cache->GetPinnedUsage(), cache_bytes / 2);
}

/// Earlier releases write rows and positions, but not the latest row time.
TEST_F(RocksStorage, FindsWindowsThatAnEarlierReleaseHasAdded) {
  const store_spec spec = make_window_store("w", 1'000);
  no_change_log log;
  {
    const auto storage = open(*keeper());
    dynamic_cast<window_store&>(*spec.make({storage->rows_of(spec), log})).put(as_bytes("k"), 1, as_bytes("v"), 1);
    ASSERT_TRUE(storage->commit({{"w", {.position = 1}}}));
  }
  {
    std::vector<rocksdb::ColumnFamilyHandle*> families;
    rocksdb::DB* opened = nullptr;
    ASSERT_TRUE(rocksdb::DB::Open({}, folder_ + "/1_2", {{"default", {}}, {"w", {}}}, &families, &opened).ok());
    const std::unique_ptr<rocksdb::DB> db(opened);
    const std::string seven = std::string(7, '\0') + '\x07';
    EXPECT_TRUE(db->Put({}, families[1], "k" + seven + std::string(4, '\0'), seven + "v").ok());
    EXPECT_TRUE(db->Put({}, "w", seven).ok());
    for (rocksdb::ColumnFamilyHandle* each : families) db->DestroyColumnFamilyHandle(each);
  }
  const auto storage = open(*keeper());
  const auto made = spec.make({storage->rows_of(spec), log});
  stored_value found;
  EXPECT_TRUE(dynamic_cast<window_store&>(*made).get(as_bytes("k"), 1, found));
  EXPECT_TRUE(dynamic_cast<window_store&>(*made).get(as_bytes("k"), 7, found));
}

TEST_F(RocksStorage, StateThatIsOpenIsNeitherOpenedAgainNorDeleted) {
  const auto from = keeper();
  auto storage = open(*from);
  EXPECT_EQ(keeper()->open({1, 2}, {}, {}).error().code, state_in_use);
  EXPECT_EQ(from->wipe({1, 2}).error().code, state_in_use);
  storage.reset();
  EXPECT_TRUE(from->wipe({1, 2}));
  EXPECT_FALSE(std::filesystem::exists(folder_ + "/1_2"));
}

/// The first releases wrote a store's position, but no changelog id and no time.
TEST_F(RocksStorage, OpensTheFoldersOfEarlierReleases) {
  std::filesystem::create_directories(folder_);
  {
    rocksdb::Options options;
    options.create_if_missing = true;
    rocksdb::DB* opened = nullptr;
    ASSERT_TRUE(rocksdb::DB::Open(options, folder_ + "/1_2", &opened).ok());
    const std::unique_ptr<rocksdb::DB> db(opened);
    rocksdb::ColumnFamilyHandle* words = nullptr;
    ASSERT_TRUE(db->CreateColumnFamily(options, "words", &words).ok());
    EXPECT_TRUE(db->Put({}, words, "a", std::string(7, '\0') + "\x07row").ok());
    EXPECT_TRUE(db->Put({}, "words", std::string(7, '\0') + "\x29").ok());
    db->DestroyColumnFamilyHandle(words);
  }
  const auto storage = open(*keeper());
  EXPECT_THAT(rows_in(storage->rows_of(store_)), ElementsAre("a=row"));
  const store_checkpoint checkpoint = storage->checkpoint_of("words").value();
  EXPECT_EQ(checkpoint.position, 41);
  EXPECT_EQ(checkpoint.changelog_id, topic_id());
  EXPECT_GT(checkpoint.in_sync_ms, 1'700'000'000'000) << "the time of its files";
}

/// They also used levelled compaction, and filters and indexes in one piece.
TEST_F(RocksStorage, KeepsTheRowsOnAllLevelsOfAnEarlierRelease) {
  std::filesystem::create_directories(folder_);
  std::map<std::string, std::string> model;
  {
    rocksdb::Options options;
    options.create_if_missing = options.create_missing_column_families = true;
    rocksdb::BlockBasedTableOptions table;
    table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
    options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
    std::vector<rocksdb::ColumnFamilyHandle*> families;
    rocksdb::DB* opened = nullptr;
    ASSERT_TRUE(
        rocksdb::DB::Open(options, folder_ + "/1_2", {{"default", options}, {"words", options}}, &families, &opened)
            .ok());
    const std::unique_ptr<rocksdb::DB> db(opened);
    for (int level = 3; level >= 0; --level) {
      for (int i = 0; i < 2'000; i += 4 - level) {
        const std::string& value = model[std::to_string(i)] = "level " + std::to_string(level);
        EXPECT_TRUE(db->Put({}, families[1], std::to_string(i), std::string(8, '\0') + value).ok());
      }
      EXPECT_TRUE(db->Flush({}, families[1]).ok());
      rocksdb::ColumnFamilyMetaData files;
      db->GetColumnFamilyMetaData(families[1], &files);
      const std::string newest = files.levels.at(0).files.at(0).name;
      EXPECT_TRUE(level == 0 || db->CompactFiles({}, families[1], {newest}, level).ok());
    }
    for (rocksdb::ColumnFamilyHandle* each : families) db->DestroyColumnFamilyHandle(each);
  }
  // With so little memory, each commit is a table file, and there are enough of them for a compaction.
  const auto from =
      keep_in_rocksdb(folder_, uuid(), [this](std::string_view line) { log_.emplace_back(line); }, 1 << 20);
  for (int commit = 0; commit < 8; ++commit) {
    const auto storage = open(*from);
    row_map& rows = storage->rows_of(store_);
    stored_value found;
    for (const auto& [key, value] : model) {
      ASSERT_TRUE(rows.get(as_bytes(key), found)) << key;
      ASSERT_EQ(as_text(found.bytes), value) << key;
    }
    for (int i = commit; i < 2'000; i += 20) {
      put(rows, std::to_string(i), model[std::to_string(i)] = std::string(1'000, static_cast<char>('a' + commit)));
    }
    ASSERT_TRUE(storage->commit({{"words", {.position = commit + 1}}}));
    EXPECT_EQ(rows_in(rows).size(), model.size());
  }
  EXPECT_THAT(log_, IsEmpty());
}

/// Random writes, reads, walks, commits and discards. "default" is also the name of RocksDB's own column family.
TEST_F(RocksStorage, BehavesLikeAMapThatIsCopiedAtEachCommit) {
  for (unsigned seed = 1; seed <= 3; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    const store_spec store = make_key_value_store(seed == 1 ? "default" : "words");
    const auto from = keeper();
    ASSERT_TRUE(from->wipe({1, 2}));
    auto storage = open(*from);
    std::map<std::string, std::string> model;
    std::map<std::string, std::string> committed;
    std::optional<store_checkpoint> checkpoint;
    const auto some_key = [&] {
      std::string key(random() % 4, 'a');
      for (char& each : key) each = std::array{'\0', 'a', 'b', '\xff'}.at(random() % 4);
      return key;
    };
    for (std::int64_t step = 0; step < 1'500; ++step) {
      row_map& rows = storage->rows_of(store);
      const std::string key = some_key();
      const auto choice = random() % 300;
      if (choice < 110) {
        put(rows, key, model[key] = std::string(random() % 40, static_cast<char>('a' + step % 26)));
      } else if (choice < 160) {
        rows.put(as_bytes(key), {}, -1);
        model.erase(key);
      } else if (choice < 240) {
        stored_value found;
        ASSERT_EQ(rows.get(as_bytes(key), found), model.contains(key));
        ASSERT_EQ(as_text(found.bytes), model.contains(key) ? model.at(key) : "");
      } else if (choice < 285) {
        const std::string last = std::max(key, some_key());
        std::vector<std::string> expected;
        for (auto at = model.lower_bound(key); at != model.upper_bound(last); ++at) {
          expected.push_back(at->first + "=" + at->second);
        }
        ASSERT_EQ(rows_in(rows, key, last), expected);
      } else if (choice < 299) {
        checkpoint = {step, topic_id(std::array<std::byte, 16>{std::byte{7}}), step + 1};
        ASSERT_TRUE(storage->commit({{store.name, *checkpoint}}));
        ASSERT_EQ(storage->uncommitted_bytes(), 0);
        committed = model;
      } else {
        storage.reset();
        storage = open(*from);
        model = committed;
        ASSERT_EQ(rows_in(storage->rows_of(store)).size(), model.size());
        ASSERT_EQ(storage->checkpoint_of(store.name), checkpoint);
      }
    }
  }
}

TEST_F(RocksStorage, KeepsItsNameOverRestartsUnlessAnotherProgramUsesIt) {
  std::array<std::byte, 16> bytes{std::byte{9}};
  auto first = keep_in_rocksdb(folder_, uuid(bytes), [](std::string_view) {});
  EXPECT_EQ(first->process_id(), uuid(bytes));
  EXPECT_NE(keeper()->process_id(), uuid(bytes));
  first.reset();
  EXPECT_EQ(keeper()->process_id(), uuid(bytes));
}

}  // namespace
}  // namespace moldau::streams
