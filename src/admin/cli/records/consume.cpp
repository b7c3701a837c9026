#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <atomic>
#include <charconv>
#include <iterator>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <utility>

#include "admin/cli/commands.hpp"
#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_clock.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/records/consume_last.hpp"
#include "admin/cli/records/consume_times.hpp"
#include "admin/cli/records/consume_watch.hpp"
#include "admin/cli/records/end_watch.hpp"
#include "admin/cli/records/record_filter.hpp"
#include "admin/cli/records/record_text.hpp"
#include "admin/cli/records/share_consume.hpp"
#include "admin/cli/text/timestamps.hpp"
#include "moldau/client/consumer.hpp"

namespace moldau::cli {

namespace {

/// Where `-o` says to begin, for each partition.
result<std::map<topic_partition, offset>> positions(client::consumer& consumer, const client::consumer_options& options,
                                                    const std::string& from,
                                                    const std::vector<topic_partition>& partitions) {
  if (from == "beginning" || from == "earliest") return consumer.beginning_offsets(partitions).get();
  if (from == "end" || from == "latest") return consumer.end_offsets(partitions).get();
  if (from.starts_with('@') || from.starts_with("s@")) {
    MOLDAU_TRY_ASSIGN(const std::int64_t when, parse_timestamp(from.substr(from.find('@') + 1)));
    std::map<topic_partition, std::int64_t> times;
    for (const topic_partition& partition : partitions) times[partition] = when;
    MOLDAU_TRY_ASSIGN(auto found, consumer.offsets_for_times(std::move(times)).get());
    MOLDAU_TRY_ASSIGN(const auto ends, consumer.end_offsets(partitions).get());
    for (const auto& [partition, end] : ends) found.try_emplace(partition, end);
    return found;
  }
  std::int64_t number = 0;
  const char* last = from.data() + from.size();
  if (const auto [end, code] = std::from_chars(from.data(), last, number); code != std::errc() || end != last) {
    return fail(errc::invalid_argument,
                fmt::format("can't begin at '{}': write beginning, end, an offset, -n for the last n, or @time", from));
  }
  std::map<topic_partition, offset> out;
  MOLDAU_TRY_ASSIGN(out, consumer.end_offsets(partitions).get());
  MOLDAU_TRY_ASSIGN(const auto begins, consumer.beginning_offsets(partitions).get());
  if (number < 0) return find_last_records(options, begins, out, -std::max(number, -INT64_MAX));
  std::vector<std::string> moved;
  for (auto& [partition, at] : out) {
    at = std::max(begins.at(partition), std::min(at, offset(number)));
    if (at == offset(number)) continue;
    moved.push_back(
        fmt::format("partition {} of '{}' from {}", partition.partition.value(), partition.topic, at.value()));
  }
  if (!moved.empty()) io::note(fmt::format("offset {} isn't there: reading {}", number, fmt::join(moved, ", ")));
  return out;
}

/// Whether the same may go well later.
bool is_passing(const error& why) {
  return why.retriable() || why.code == errc::broker_not_available || why.code == errc::closed;
}

class printer {
 public:
  /// Progress is shown where it can't run into the records.
  printer(const consume_arguments& told, record_text& text, consumed_times times)
      : told_(told), text_(text), times_(times), work_("consuming", !io::is_output_seen()) {}

  void set_filter(std::unique_ptr<record_filter> filter) { filter_ = std::move(filter); }
  /// Call it before a poll's batches are printed.
  result<void> begin_poll(const client::polled& got) {
    return filter_ ? filter_->evaluate(got.batches) : result<void>();
  }
  [[nodiscard]] std::uint64_t untested_records() const { return untested_; }

  /// Prints a batch; false once there are as many as were asked for.
  result<bool> print(const client::record_batch& batch) {
    std::string text;
    client::committed_offset& next = next_[{batch.topic(), batch.partition()}];
    // Past what holds no record for a reader too, such as a transaction's marker: the group would lag behind for ever.
    next = batch.position();
    for (const record_view& record : batch) {
      const result<bool> matches = filter_ ? filter_->take_outcome() : true;
      // Timestamps can be out of order, so a later record doesn't end the reading.
      if (!times_.contains(record.timestamp_ms)) continue;
      if (told_.count && printed_ >= *told_.count) {
        next = {.offset = record.offset, .metadata = {}};
        break;
      }
      if (!matches && ++untested_ <= untested_notes_max) io::note(matches.error().message);
      if (!matches.value_or(false)) continue;
      ++printed_;
      MOLDAU_TRY(text_.append(text, batch.topic(), batch.partition(), record));
    }
    behind_[{batch.topic(), batch.partition()}] = batch.high_watermark() - batch.next_offset();
    MOLDAU_TRY(io::write_out(text));
    return !told_.count || printed_ < *told_.count;
  }

  void show() {
    if (!work_.is_due()) return;
    std::int64_t behind = 0;
    for (const auto& [partition, records] : behind_) behind += std::max<std::int64_t>(0, records);
    work_.show(printed_, told_.count, printed_, fmt::format(", {} behind", behind));
  }

  /// There is nothing more of that partition: the group goes on from here. Its last records may hold nothing for a
  /// reader, such as a transaction's marker, and there may have been none at all yet.
  void reached_end(const topic_partition& of, offset position) {
    client::committed_offset& next = next_[of];
    if (next.offset != position) next = {.offset = position, .metadata = {}};
  }

  /// Commits what was printed and nothing else. When the group is dividing its partitions anew whoever gets them goes
  /// on from the commit before: some records are printed twice then, none is lost. What fails otherwise is kept for the
  /// next call.
  result<void> commit(client::consumer& consumer) {
    if (is_late_) {
      // Who has got a partition since then has gone on with it.
      MOLDAU_TRY_ASSIGN(const auto mine, consumer.assignment().get());
      std::erase_if(next_, [&](const auto& entry) { return std::ranges::find(mine, entry.first) == mine.end(); });
    }
    if (next_.empty()) return {};
    auto offsets = std::exchange(next_, {});
    const auto done = consumer.commit(offsets).get();
    is_late_ = false;
    if (done || done.error().code == errc::rebalance_in_progress || done.error().code == errc::illegal_generation ||
        done.error().code == errc::unknown_member_id) {
      return {};
    }
    next_ = std::move(offsets);
    is_late_ = true;
    return done;
  }

  /// The same on the way: reading goes on while the group's coordinator is away.
  result<void> commit_if_it_can(client::consumer& consumer) {
    const bool is_told = is_late_;
    auto done = commit(consumer);
    if (done || !is_passing(done.error())) return done;
    if (!is_told) io::note(fmt::format("what was printed isn't committed yet: {}", done.error().message));
    return {};
  }

 private:
  static constexpr std::uint64_t untested_notes_max = 10;

  const consume_arguments& told_;
  record_text& text_;
  consumed_times times_;
  io::progress work_;
  std::unique_ptr<record_filter> filter_;
  std::uint64_t untested_ = 0;
  std::uint64_t printed_ = 0;
  /// Behind what was printed since the last commit.
  std::map<topic_partition, client::committed_offset> next_;
  /// The last commit failed.
  bool is_late_ = false;
  std::map<topic_partition, std::int64_t> behind_;
};

/// Wakes a consumer as long as there is one; from any thread.
class waker {
 public:
  class scope {
   public:
    scope(waker& of, client::consumer& whom) : of_(of) { of_.set(&whom); }
    scope(const scope&) = delete;
    scope& operator=(const scope&) = delete;
    ~scope() { of_.set(nullptr); }

   private:
    waker& of_;
  };

  void call() {
    const std::lock_guard held(mutex_);
    if (whom_ != nullptr) whom_->wakeup();
  }

 private:
  void set(client::consumer* whom) {
    const std::lock_guard held(mutex_);
    whom_ = whom;
  }

  std::mutex mutex_;
  client::consumer* whom_ = nullptr;
};

result<std::vector<topic_partition>> chosen_partitions(client::consumer& consumer, const consume_arguments& told) {
  std::vector<topic_partition> out;
  for (const std::string& topic : told.topics) {
    if (!told.partitions.empty()) {
      for (const std::int32_t id : told.partitions) out.push_back({topic, partition_id(id)});
      continue;
    }
    MOLDAU_TRY_ASSIGN(const auto all, consumer.partitions_of(topic).get());
    for (const partition_id id : all) out.push_back({topic, id});
  }
  return out;
}

/// A member waits for its topics and its coordinator for ever: here they must answer once.
result<void> join(client::consumer& consumer, const consume_arguments& told, member_watch& member) {
  MOLDAU_TRY_ASSIGN(const auto partitions, chosen_partitions(consumer, told));
  // This call asks the coordinator.
  MOLDAU_TRY(consumer.committed({}).get());
  member.set_first_partitions(partitions);
  return consumer.subscribe(told.topics, member.listener(consumer)).get();
}

/// Finds out why nothing comes: the client goes on trying without a word.
class lookout {
 public:
  /// After each poll that brought nothing. Errors: `unknown_topic_or_partition` for a topic that stays away.
  result<void> look(client::consumer& consumer, const std::vector<std::string>& topics) {
    MOLDAU_TRY_ASSIGN(const client::statistics counted, consumer.statistics().get());
    if (std::ranges::none_of(counted.brokers, &client::broker_statistics::is_connected)) {
      if (++away_ == patience) io::note("the connection to the cluster is lost: waiting for it to come back");
      return {};
    }
    away_ = 0;
    for (const std::string& topic : topics) {
      // Known already, but for a topic that couldn't be read.
      const auto there = consumer.partitions_of(topic).get_for(std::chrono::seconds(1));
      if (there || there.error().code != errc::unknown_topic_or_partition) continue;
      // A broker that has just started may not know it yet.
      if (++gone_ < patience) return {};
      return fail(errc::unknown_topic_or_partition, fmt::format("topic '{}' is gone", topic));
    }
    gone_ = 0;
    return {};
  }

 private:
  /// In polls, of a second each.
  static constexpr int patience = 4;
  int away_ = 0;
  int gone_ = 0;
};

/// Finds partitions that were added since the reading began, and reads them from their beginning. In a group its leader
/// does that.
class added_partitions {
 public:
  /// What is known of the topics is asked anew every `metadata.max.age.ms`, so this costs little.
  result<void> take_up(client::consumer& consumer, const std::vector<std::string>& topics) {
    if (io::steady_ns() < due_ns_) return {};
    due_ns_ = io::steady_ns() + interval_ns;
    MOLDAU_TRY_ASSIGN(const auto assigned, consumer.assignment().get());
    std::set<topic_partition> all(assigned.begin(), assigned.end());
    for (const std::string& topic : topics) {
      // What is wrong with a topic `lookout` tells.
      const auto there = consumer.partitions_of(topic).get_for(std::chrono::seconds(1));
      if (!there) continue;
      for (const partition_id id : *there) all.insert({topic, id});
    }
    if (all.size() == assigned.size()) return {};
    // Those that it has go on where they are.
    const auto done = consumer.assign(std::vector<topic_partition>(all.begin(), all.end())).get();
    return done || !is_passing(done.error()) ? done : result<void>();
  }

 private:
  static constexpr std::int64_t interval_ns = 1'000'000'000;
  std::int64_t due_ns_ = io::steady_ns() + interval_ns;
};

result<std::set<topic_partition>> leaderless_partitions(client::consumer& consumer) {
  MOLDAU_TRY_ASSIGN(const client::statistics counted, consumer.statistics().get());
  std::set<topic_partition> out;
  for (const client::partition_statistics& each : counted.partitions) {
    if (each.leader == no_broker) out.insert(each.partition);
  }
  return out;
}

/// Reports partitions without a leader, and keeps them from holding the others back.
class leader_watch {
 public:
  leader_watch(client::consumer_options options, std::string from, std::int64_t timeout_ms, skip_watch& skips)
      : options_(std::move(options)), from_(std::move(from)), timeout_ms_(timeout_ms), skips_(skips) {}

  /// Assigns the partitions. Each stays paused until it has a leader that can tell where `-o` begins.
  result<void> assign(client::consumer& consumer, const std::vector<topic_partition>& partitions) {
    MOLDAU_TRY(consumer.assign(partitions).get());
    MOLDAU_TRY(consumer.pause(partitions).get());
    paused_ = {partitions.begin(), partitions.end()};
    while (true) {
      MOLDAU_TRY_ASSIGN(const auto before, leaderless_partitions(consumer));
      const auto started = start_all_but(consumer, before);
      if (started) break;
      // A leader that was dead already may have been noticed only now.
      MOLDAU_TRY_ASSIGN(const auto after, leaderless_partitions(consumer));
      if (!is_passing(started.error()) || after.size() <= before.size()) return started;
    }
    for (const topic_partition& partition : paused_) note(partition, missing_[partition]);
    return {};
  }

  /// After each poll; does its work once a second.
  result<void> check(client::consumer& consumer) {
    if (io::steady_ns() < due_ns_) return {};
    due_ns_ = io::steady_ns() + interval_ns;
    MOLDAU_TRY_ASSIGN(const auto leaderless, leaderless_partitions(consumer));
    std::erase_if(missing_, [&](const auto& entry) { return !leaderless.contains(entry.first); });
    for (const topic_partition& partition : leaderless) {
      const auto [known, is_new] = missing_.try_emplace(partition);
      // An election takes less than the interval, and `lookout` reports a deleted topic.
      if (is_new || known->second.is_noted) continue;
      if (consumer.partitions_of(partition.topic).get_for(std::chrono::seconds(1))) note(partition, known->second);
    }
    if (paused_.empty()) return {};
    const auto started = start_all_but(consumer, leaderless);
    return started || !is_passing(started.error()) ? started : result<void>();
  }

  /// An error once the partition has had no leader for the timeout.
  [[nodiscard]] std::optional<error> overdue(const topic_partition& partition) const {
    const auto found = missing_.find(partition);
    if (found == missing_.end() || (io::steady_ns() - found->second.since_ns) / 1'000'000 < timeout_ms_) return {};
    return error{errc::leader_not_available,
                 fmt::format("partition {} of '{}' wasn't read to its end: it has no leader",
                             partition.partition.value(), partition.topic)};
  }

 private:
  struct outage {
    std::int64_t since_ns = io::steady_ns();
    bool is_noted = false;
  };
  static constexpr std::int64_t interval_ns = 1'000'000'000;

  static void note(const topic_partition& partition, outage& state) {
    state.is_noted = true;
    io::note(fmt::format("partition {} of '{}' has no leader: it is read once it has one", partition.partition.value(),
                         partition.topic));
  }

  result<void> start_all_but(client::consumer& consumer, const std::set<topic_partition>& leaderless) {
    std::vector<topic_partition> led;
    std::ranges::set_difference(paused_, leaderless, std::back_inserter(led));
    MOLDAU_TRY_ASSIGN(const auto begins, positions(consumer, options_, from_, led));
    std::vector<async<void>> seeks;
    seeks.reserve(begins.size());
    for (const auto& [partition, at] : begins) {
      seeks.push_back(consumer.seek(partition, at));
      skips_.expect(partition, at);
    }
    for (async<void>& seek : seeks) MOLDAU_TRY(std::move(seek).get());
    for (const topic_partition& partition : led) paused_.erase(partition);
    return consumer.resume(std::move(led)).get();
  }

  client::consumer_options options_;
  std::string from_;
  std::int64_t timeout_ms_;
  skip_watch& skips_;
  std::set<topic_partition> paused_;
  std::map<topic_partition, outage> missing_;
  std::int64_t due_ns_ = io::steady_ns() + interval_ns;
};

result<void> read_on(client::consumer& consumer, const consume_arguments& told, bool commits, printer& out,
                     leader_watch& leaders, member_watch& member, skip_watch& skips, end_watch& ends,
                     const std::atomic<bool>& interrupted) {
  lookout watch;
  added_partitions added;
  std::set<topic_partition> ended;
  std::vector<topic_partition> assigned;
  while (!interrupted) {
    MOLDAU_TRY_ASSIGN(const auto got, consumer.poll(std::chrono::milliseconds(1000)).get());
    skips.check(consumer, got);
    MOLDAU_TRY(out.begin_poll(got));
    for (const client::record_batch& batch : got.batches) {
      MOLDAU_TRY_ASSIGN(const bool more, out.print(batch));
      if (!more) {
        // What couldn't be written isn't committed.
        MOLDAU_TRY(io::flush_out());
        return commits ? out.commit(consumer) : result<void>();
      }
      ended.erase({batch.topic(), batch.partition()});
    }
    MOLDAU_TRY(io::flush_out());
    out.show();
    if (commits) {
      for (const topic_partition& end : got.ends) {
        // It may have gone to another member meanwhile.
        if (const auto at = consumer.position(end).get()) out.reached_end(end, *at);
      }
      MOLDAU_TRY(out.commit_if_it_can(consumer));
    }
    if (got.empty() && !interrupted) MOLDAU_TRY(watch.look(consumer, told.topics));
    if (told.group && !interrupted) {
      // The partitions stay paused while the coordinator is away.
      if (const auto started = member.start_partitions(consumer, skips); !started && !is_passing(started.error())) {
        return started;
      }
      if (got.empty()) MOLDAU_TRY(member.check_assignment(consumer, told.exit_at_end));
    }
    if (!told.group && told.partitions.empty()) MOLDAU_TRY(added.take_up(consumer, told.topics));
    ended.insert(got.ends.begin(), got.ends.end());
    MOLDAU_TRY(leaders.check(consumer));
    if ((!told.exit_at_end && !told.until) || (ended.empty() && !got.empty())) continue;
    MOLDAU_TRY_ASSIGN(assigned, consumer.assignment().get());
    if (assigned.empty()) continue;
    std::erase_if(assigned, [&](const topic_partition& p) { return ended.contains(p); });
    if (assigned.empty()) {
      auto unfinished = ends.find_unfinished(consumer);
      if (interrupted) break;
      MOLDAU_TRY_ASSIGN(assigned, std::move(unfinished));
      if (assigned.empty()) break;
      for (const topic_partition& partition : assigned) ended.erase(partition);
    }
    if (std::ranges::all_of(assigned, [&](const topic_partition& p) { return leaders.overdue(p).has_value(); })) {
      return std::unexpected(*leaders.overdue(assigned.front()));
    }
  }
  return commits ? out.commit(consumer) : result<void>();
}

}  // namespace

int consume(const context& in, const consume_arguments& told) {
  if (told.group && (!told.partitions.empty())) {
    return report_usage("-p can't be used with --group: the group decides which partitions are read");
  }
  const bool as_json = told.json || in.output == output_form::json;
  if (as_json && told.format) return report_usage("--format excludes --output json");
  if (told.count && *told.count == 0) return exit_ok;
  record_text text(told, as_json);
  if (auto opened = text.open(); !opened) return report(opened.error());
  if (told.share) return consume_shared(in, told, text);
  const auto times = consumed_times::parse(told, io::wall_ms());
  if (!times) return report_usage(times.error().message);
  printer out(told, text, *times);

  auto properties = in.client_properties();
  if (!properties) return report(properties.error());
  if (properties->contains("group.id")) return report_usage("-X group.id has no effect here: use -g");
  if (properties->contains("auto.offset.reset") && (!told.group || told.from)) {
    return report_usage("-X auto.offset.reset has an effect only with -g and without -o: use -o");
  }
  properties->try_emplace("allow.auto.create.topics", "false");
  properties->try_emplace("fetch.max.bytes", bytes_within(in.timeout_ms));
  if (told.group) (*properties)["group.id"] = *told.group;
  const std::string from = told.since ? "@" + show_timestamp(times->first_ms) : told.from.value_or("beginning");
  if (told.group) {
    if (from != "beginning" && from != "earliest" && from != "end" && from != "latest") {
      return report_usage(
          "with --group, -o must be beginning or end: it says where to start if the group has no committed offset");
    }
  }
  auto options = client::consumer_options::from_properties(*properties);
  if (!options) return report(options.error());
  note_silence(options->client, options->client.api_timeout_ms);
  // What was printed is committed, by `printer`, and not what was polled.
  const bool commits = std::exchange(options->auto_commit, false) && told.group;
  // Before the client's thread starts, so that the signals are held back on it too.
  std::atomic<bool> begun = false;
  std::atomic<bool> interrupted = false;
  std::stop_source interruption;
  waker wake;
  const io::on_interrupt stop([&] {
    if (!begun) io::end_interrupted();
    // Leaving the group takes long where no broker answers.
    io::let_next_interrupt_end();
    interrupted = true;
    interruption.request_stop();
    wake.call();
  });
  if (auto opened = text.open_schemas(in); !opened) return report(opened.error());
  if (told.where) {
    auto filter = open_record_filter(in, told);
    if (!filter) return report(filter.error());
    out.set_filter(*std::move(filter));
  }
  auto consumer = client::consumer::make(*options);
  if (!consumer) return report(consumer.error());
  const waker::scope woken(wake, *consumer);
  skip_watch skips;
  leader_watch leaders(*options, from, in.timeout_ms, skips);
  const member_watch::start start =
      from == "end" || from == "latest" ? member_watch::start::end : member_watch::start::by_consumer;
  member_watch member(told.group.value_or(""), start, commits, in.timeout_ms);
  if (told.group) {
    if (auto joined = join(*consumer, told, member); !joined) return report(in, joined.error());
  } else {
    const auto partitions = chosen_partitions(*consumer, told);
    if (!partitions) return report(in, partitions.error());
    if (auto assigned = leaders.assign(*consumer, *partitions); !assigned) return report(in, assigned.error());
  }
  begun = true;
  end_watch ends(*options, interruption.get_token());
  const auto done = read_on(*consumer, told, commits, out, leaders, member, skips, ends, interrupted);
  static_cast<void>(io::flush_out());
  // A reader such as `head` that has seen enough is no failure.
  if (!done && done.error().code != errc::closed) return report(in, done.error(), "consuming");
  if (out.untested_records() > 0) {
    io::note(
        fmt::format("the condition has failed for {} of the records, which were left out", out.untested_records()));
    return exit_failed;
  }
  return text.has_undecoded() ? exit_failed : exit_ok;
}

}  // namespace moldau::cli
