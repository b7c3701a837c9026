// MOLDAU_VIEW_CHAINS sets the number of chains, MOLDAU_VIEW_CHAINS_AT_ONCE how many run together, and MOLDAU_VIEW_SEED
// the first seed. A seed decides the queries, but the threads' timing decides the rest.
#include <fmt/ranges.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdlib>
#include <deque>
#include <functional>
#include <nlohmann/json.hpp>

#include "core/values/commit_marks.hpp"
#include "running_view.hpp"

namespace moldau::views::test {
namespace {

constexpr std::int64_t key_count = 6;
constexpr std::int64_t stall_max_ms = 60'000;

struct chain_counts {
  std::atomic<std::size_t> commits = 0;
  std::atomic<std::size_t> cuts = 0;
  std::atomic<int> kills = 0;
  std::atomic<int> partial_commits = 0;
};

class chain_run {
 public:
  chain_run(std::uint64_t seed, planned_queries& queries)
      : chain_(seed),
        setting_{chain_,
                 queries,
                 cluster_,
                 {.bootstrap_servers = cluster_.bootstrap_servers(), .thread = client::io_thread::start()},
                 std::filesystem::temp_directory_path() / fmt::format("moldau-chain-{}-{}", ::getpid(), seed)} {
    for (const auto& [topic, partitions] : partition_counts) create_topic(topic, partitions, is_table(topic));
    create_topic(std::string(values::capture_commits_topic), 1, true);
    for (const chain_view& view : chain_.views) {
      create_topic(view.name, 1, chain_.has_key(view.name));
      create_topic(sql::view_state_topic(view.name), 3, true);
    }
    // Only the first diamond of a cluster has to create this topic.
    if (chain_.below(8) > 0) create_topic("_moldau-view-ticks", 1, false);
  }
  chain_run(const chain_run&) = delete;
  chain_run& operator=(const chain_run&) = delete;
  ~chain_run() {
    views_.clear();
    std::filesystem::remove_all(setting_.folder);
  }

  /// Returns the first fault; empty if there is none.
  std::string run(chain_counts& counts) {
    std::string fault = disturb() ? "" : "the last view doesn't catch up\n";
    for (running_view& view : views_) view.pause();
    for (std::size_t i = 0; i < views_.size() && fault.empty(); ++i) fault = check_view(i, counts);
    if (fault.empty()) return fault;
    for (std::size_t i = 0; i < views_.size(); ++i) {
      fault += fmt::format("v{} last had {}\n{}", i, views_[i].cuts.empty() ? "" : write_cut(views_[i].cuts.back().cut),
                           views_[i].log);
    }
    return fmt::format("{}{}changed: {}", fault, chain_.describe(), changed_);
  }

 private:
  void create_topic(std::string name, int partitions, bool is_compacted) {
    const std::map<std::string, std::string> configs = {{"cleanup.policy", is_compacted ? "compact" : "delete"},
                                                        {"retention.ms", "-1"},
                                                        {"delete.retention.ms", "86400000"}};
    cluster_.create_topic({std::move(name), partitions, configs}).value();
  }

  /// Returns whether the chain has caught up in the end.
  bool disturb() {
    write_transfer();
    write_records();
    for (const chain_view& view : chain_.views) views_.emplace_back(setting_, view, chain_.below(4) == 0);
    // Without the first wait, the disturbances also meet views that are loading.
    if (chain_.below(4) > 0 && !wait_for(1, true)) return false;
    const int first = static_cast<int>(chain_.below(3));
    for (int step = first; step < first + 3; ++step) {
      const auto index = static_cast<std::size_t>(chain_.below(5));
      if (step % 3 == 0) {
        views_[index].pause();
        write_for(chain_.below(500));
        views_[index].resume();
      } else if (step % 3 == 1) {
        views_[index].kill(chain_.choose<kill_point>({kill_point::before_commit, kill_point::before_cut}),
                           chain_.below(2) == 0);
      } else {
        changed_ = chain_.views[chain_.changed_index].name;
        views_[chain_.changed_index].change_query();
      }
      write_for(chain_.below(300));
    }
    // Records that keep coming must not keep the last view from committing.
    if (!wait_for(wall_ms(), true)) return false;
    return wait_for(wall_ms() + 1, false);
  }

  bool wait_for(std::int64_t caught_up_ms, bool keeps_writing) {
    const std::int64_t deadline_ms = wall_ms() + stall_max_ms;
    while (views_.back().caught_up_ms() < caught_up_ms) {
      if (wall_ms() > deadline_ms || std::ranges::any_of(views_, &running_view::has_failed)) return false;
      if (keeps_writing) write_records();
      pace();
    }
    return true;
  }

  void write_for(std::int64_t duration_ms) {
    for (const std::int64_t end_ms = wall_ms() + duration_ms; wall_ms() < end_ms; pace()) write_records();
  }

  /// The longest gap lets rows leave a window.
  void pace() { std::this_thread::sleep_for(std::chrono::milliseconds(chain_.choose<int>({5, 20, 20, 50, 50, 300}))); }

  void write_records() {
    for (const char* const topic : {"a", "b"}) {
      const auto partition = static_cast<int>(chain_.below(partition_counts.at(topic)));
      append({topic, partition_id(partition)}, {chain_.below(key_count), chain_.below(100), wall_ms()}, false);
    }
    write_transfer();
  }

  /// A transaction of the captured database, whose two halves reach the topics apart.
  void write_transfer() {
    const std::int64_t from = chain_.below(key_count);
    const std::int64_t to = chain_.below(key_count);
    const bool closes_account = chain_.below(8) == 0;
    const std::int64_t amount = closes_account ? balances_[{"c", from}] : chain_.below(100);
    append({"c", partition_id(0)}, {from, balances_[{"c", from}] -= amount, wall_ms()}, closes_account);
    if (chain_.below(4) == 0) pace();
    append({"d", partition_id(static_cast<int>(to % 2))}, {to, balances_[{"d", to}] += amount, wall_ms()}, false);
    cut whole{.captured = {"c", "d"}, .caught_up_ms = wall_ms()};
    for (const std::string& topic : whole.captured) {
      for (int i = 0; i < partition_counts.at(topic); ++i)
        whole.read[{topic, partition_id(i)}] = cluster_.end_offset({topic, partition_id(i)});
    }
    testing::fake_record record;
    record.key = "bank";
    record.value = "{}";
    record.headers.emplace_back(values::commit_header, write_cut(whole));
    cluster_.append({std::string(values::capture_commits_topic), partition_id(0)}, record).value();
  }

  void append(const topic_partition& to, const row& fields, bool is_tombstone) {
    testing::fake_record record;
    record.key = fmt::format(R"({{"k":{}}})", fields[0]);
    if (!is_tombstone) record.value = fmt::format(R"({{"k":{},"v":{},"t":{}}})", fields[0], fields[1], fields[2]);
    const offset at = cluster_.append(to, record).value();
    chain_.records.push_back({to, at, fields, is_tombstone, wall_ms()});
  }

  static std::vector<row> list_rows(std::span<const testing::fake_record> changes) {
    std::map<std::string, std::optional<std::string>> last;
    for (const testing::fake_record& one : changes)
      last[one.key.value_or(std::to_string(one.offset.value()))] = one.value;
    std::vector<row> out;
    for (const auto& [key, value] : last) {
      if (!value) continue;
      const auto fields = nlohmann::json::parse(*value);
      out.push_back({fields.at("k"), fields.at("v"), fields.at("t")});
    }
    std::ranges::sort(out);
    return out;
  }

  std::string check_view(std::size_t index, chain_counts& counts) {
    const std::string& name = chain_.views[index].name;
    const running_view& view = views_[index];
    if (view.has_failed()) return name + " has failed\n";
    const std::vector<testing::fake_record> all = cluster_.committed_records({name, partition_id(0)});
    std::set<std::size_t> checked;
    for (const announced_cut& one : view.cuts) {
      const auto size = static_cast<std::size_t>(
          std::ranges::lower_bound(all, one.end, {}, &testing::fake_record::offset) - all.begin());
      const std::string fault =
          check_cut(name, one.cut, list_rows(std::span(all).first(size)), &one == &view.cuts.back());
      if (!fault.empty()) return fmt::format("{} at {}: {}\n", name, write_cut(one.cut), fault);
      checked.insert(size);
    }
    // A transaction's marker takes an offset. A view without a key may publish its rows between two cuts.
    for (std::size_t size = 1, before = 0; size <= all.size() && chain_.has_key(name); ++size) {
      if (size < all.size() && all[size].offset == all[size - 1].offset + 1) continue;
      if (!checked.contains(size) && list_rows(std::span(all).first(size)) != list_rows(std::span(all).first(before)))
        return fmt::format("{} has no cut for its commit at offset {}\n", name, all[size - 1].offset.value());
      before = size;
    }
    counts.commits += checked.size();
    counts.cuts += view.cuts.size();
    counts.kills += view.kills;
    counts.partial_commits += view.partial_commits;
    return {};
  }

  [[nodiscard]] std::string check_cut(const std::string& name, const cut& at, const std::vector<row>& found,
                                      bool is_last) const {
    if (const std::vector<row> wanted = chain_.evaluate(name, at, changed_);
        found != wanted && (is_last || found != chain_.evaluate(name, at, ""))) {
      return fmt::format("it has {}, but its query has {}", found, wanted);
    }
    std::int64_t total = 0;
    for (const char* const table : {"c", "d"}) {
      for (const row& account : chain_.evaluate(table, at, "")) total += account[1];
    }
    if (total != 0) return "it has a part of a transfer";
    for (const written_record& one : chain_.records) {
      if (one.offset >= position_in(at.read, one.partition) && chain_.depends_on(name, one.partition.topic) &&
          one.written_ms < std::max(at.caught_up_ms, at.clock_us / 1000)) {
        return fmt::format("its time is ahead of offset {} in '{}', from {}", one.offset.value(), one.partition.topic,
                           one.written_ms);
      }
    }
    return {};
  }

  random_chain chain_;
  testing::fake_broker cluster_ = testing::fake_broker::start().value();
  chain_setting setting_;
  std::map<std::pair<std::string, std::int64_t>, std::int64_t> balances_;
  std::string changed_;
  std::deque<running_view> views_;
};

std::uint64_t read_setting(const char* name, std::uint64_t fallback) {
  const char* const text = std::getenv(name);
  return text == nullptr ? fallback : std::stoull(text);
}

TEST(SeededChains, EqualTheirExpandedQueryAfterEveryCommit) {
  // A chain mostly waits.
  const std::uint64_t chains_at_once = read_setting("MOLDAU_VIEW_CHAINS_AT_ONCE", 4);
  const std::uint64_t count = read_setting("MOLDAU_VIEW_CHAINS", 8);
  std::atomic<std::uint64_t> next_seed = read_setting("MOLDAU_VIEW_SEED", 1);
  const std::uint64_t end = next_seed + count;
  planned_queries queries;
  for (std::uint64_t seed = next_seed; seed < end; ++seed) queries.plan_chain(random_chain(seed));
  chain_counts counts;
  std::vector<std::jthread> threads;
  for (std::uint64_t i = 0; i < chains_at_once; ++i) {
    threads.emplace_back([&] {
      for (std::uint64_t seed = next_seed++; seed < end; seed = next_seed++) {
        if (const std::string fault = chain_run(seed, queries).run(counts); !fault.empty())
          ADD_FAILURE() << "MOLDAU_VIEW_SEED=" << seed << " MOLDAU_VIEW_CHAINS=1: " << fault;
        if (seed % 25 == 0) fmt::print(stderr, "seed {} is done\n", seed);
      }
    });
  }
  threads.clear();
  fmt::print("{} chains: {} results at {} cuts, {} kills, {} partial commits\n", count, counts.commits.load(),
             counts.cuts.load(), counts.kills.load(), counts.partial_commits.load());
  EXPECT_GT(counts.commits, 5 * count);
}

}  // namespace
}  // namespace moldau::views::test
