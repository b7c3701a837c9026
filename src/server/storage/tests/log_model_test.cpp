// One log against a model of it: whatever is done to it, and wherever the process or the power goes meanwhile, it opens
// again with the records, producers, transactions and times that its batches tell of.

#include <map>
#include <set>

#include "core/wire/record_control.hpp"
#include "server/storage/tests/rig.hpp"
#include "testing/sim/seeds.hpp"

namespace moldau::storage::tests {
namespace {

/// A batch of one record, or a marker.
struct written {
  std::int64_t timestamp_ms = 0;
  std::int64_t producer = -1;
  std::int32_t sequence = -1;
  bool transactional = false;
  std::optional<wire::control_record_type> marker;
};

/// What the batches of a log come to: the offset of each is its place.
struct told {
  explicit told(const std::vector<written>& log) {
    for (std::size_t i = 0; i < log.size(); ++i) {
      const written& one = log[i];
      const offset at(static_cast<std::int64_t>(i));
      if (one.marker) {
        if (const auto open = first_of_open.extract(one.producer);
            open && *one.marker == wire::control_record_type::abort) {
          aborted[at] = {.producer_id = producer_id(one.producer), .first_offset = open.mapped()};
        }
        continue;
      }
      if (one.producer < 0) continue;
      last_sequence[one.producer] = one.sequence;
      last_offset[one.producer] = at;
      if (one.transactional) first_of_open.emplace(one.producer, at);
    }
  }

  std::map<std::int64_t, std::int32_t> last_sequence;
  std::map<std::int64_t, offset> last_offset;
  std::map<std::int64_t, offset> first_of_open;
  /// By the marker's offset.
  std::map<offset, aborted_transaction> aborted;
};

class modelled_log {
 public:
  explicit modelled_log(log_rig& on, sim::random_source& random) : rig_(on), random_(random) {}

  void live() {
    ASSERT_TRUE(open());
    for (int steps = static_cast<int>(random_.between(5, 40)); steps > 0; --steps) {
      least_ = log_.size();
      if (random_.chance(0.1)) {
        rig_.host.disk().crash_at_change(random_.between(1, 25),
                                         random_.chance(0.5) ? sim::ending::killed : sim::ending::power_cut);
      }
      try {
        step();
      } catch (const sim::task_not_ended&) {
        rig_.host.disk().disarm();
        rig_.again();
        return;
      }
      rig_.host.disk().disarm();
      if (::testing::Test::HasFatalFailure()) return;
    }
    least_ = log_.size();
    if (random_.chance(0.5)) {
      rig_.host.kill();
    } else {
      rig_.host.crash({.write_kept = random_.chance(0.5) ? 0.3 : 0, .name_kept = random_.chance(0.5) ? 0.5 : 0});
    }
    rig_.again();
  }

 private:
  bool open() {
    const auto opened = rig_.open();
    EXPECT_TRUE(opened) << opened.error().message;
    if (!opened) return false;
    const auto end = static_cast<std::size_t>(rig_.log->log_end().value());
    EXPECT_GE(end, least_);
    EXPECT_LE(end, log_.size());
    if (end < least_ || end > log_.size()) return false;
    log_.resize(end);
    rig_.log->set_high_watermark(rig_.log->log_end());
    // As the manager does once all logs are open.
    remember();
    check();
    return !::testing::Test::HasFailure();
  }

  void remember() {
    rig_.remember();
    rig_.options.log_start = rig_.log->log_start();
  }

  void step() {
    const auto records = log_.size();
    const auto choice = random_.between(0, 19);
    if (choice < 11) {
      append();
    } else if (choice == 11) {
      rig_.run([](storage::log& of) -> rt::task<void> {
        of.roll();
        co_return;
      }(*rig_.log));
    } else if (choice <= 13) {
      ASSERT_TRUE(rig_.run(rig_.log->write_out()));
    } else if (choice == 14) {
      ASSERT_TRUE(rig_.run(rig_.log->flush()));
    } else if (choice <= 16) {
      remember();
    } else if (choice == 17) {
      const auto start = random_.between(0, records);
      ASSERT_TRUE(rig_.run(rig_.log->delete_records(offset(static_cast<std::int64_t>(start)))));
    } else if (choice == 18) {
      const auto start = static_cast<std::uint64_t>(rig_.log->log_start().value());
      least_ = random_.between(start, records);
      ASSERT_TRUE(rig_.run(rig_.log->truncate_to(offset(static_cast<std::int64_t>(least_)))));
      log_.resize(least_);
      remember();
    } else {
      check();
    }
    rig_.log->set_high_watermark(rig_.log->log_end());
  }

  void append() {
    now_ms_ += static_cast<std::int64_t>(random_.between(0, 3)) - (random_.chance(0.1) ? 5 : 0);
    const told known(log_);
    written next{.timestamp_ms = now_ms_};
    const auto kind = random_.between(0, 3);
    if (kind > 0) next.producer = static_cast<std::int64_t>(random_.between(1, 2) + (kind > 1 ? 10 : 0));
    next.transactional = next.producer > 10;
    const bool is_open = known.first_of_open.contains(next.producer);
    if (is_open && random_.chance(0.5)) {
      next.marker = random_.chance(0.7) ? wire::control_record_type::abort : wire::control_record_type::commit;
    } else if (next.producer > 0) {
      const auto last = known.last_sequence.find(next.producer);
      // Deleted and forgotten producers begin anew.
      const bool remembered = rig_.log->producers().find(producer_id(next.producer)) != nullptr;
      next.sequence = last == known.last_sequence.end() || !remembered ? 0 : last->second + 1;
    }
    log_.push_back(next);
    const auto done = rig_.run(appended(*rig_.log, bytes_of(next), next.marker.has_value()));
    ASSERT_TRUE(done) << done.error().message;
  }

  static shared_bytes bytes_of(const written& one) {
    if (one.marker) {
      wire::batch_builder builder;
      wire::codec_context codecs;
      return *wire::end_txn_batch({.type = *one.marker, .coordinator_epoch = 0}, producer_id(one.producer),
                                  producer_epoch(0), one.timestamp_ms, builder, codecs);
    }
    return make_batch({.values = {std::string(static_cast<std::size_t>(one.timestamp_ms % 90), 'v')},
                       .timestamp_ms = one.timestamp_ms,
                       .producer_id = producer_id(one.producer),
                       .producer_epoch = producer_epoch(static_cast<std::int16_t>(one.producer < 0 ? -1 : 0)),
                       .base_sequence = one.sequence,
                       .transactional = one.transactional});
  }
  static rt::task<result<void>> appended(storage::log& to, shared_bytes batch, bool marker) {
    MOLDAU_CO_TRY_ASSIGN(const append_info info,
                         to.append_as_leader(std::move(batch), leader_epoch(0),
                                             marker ? append_origin::coordinator : append_origin::client));
    co_return co_await to.await_synced(info.last_offset + 1);
  }

  void check() {
    const told expected(log_);
    const offset start = rig_.log->log_start();
    const offset end = rig_.log->log_end();
    ASSERT_EQ(end.value(), static_cast<std::int64_t>(log_.size()));
    std::size_t records = 0;
    for (auto i = static_cast<std::size_t>(start.value()); i < log_.size(); ++i) records += log_[i].marker ? 0 : 1;
    ASSERT_EQ(rig_.all_values().size(), records);

    std::set<std::pair<offset, std::int64_t>> aborted;
    for (const auto& [at, one] : expected.aborted) {
      if (at >= start) aborted.emplace(one.first_offset, one.producer_id.value());
    }
    std::set<std::pair<offset, std::int64_t>> found;
    for (const aborted_transaction& one : *rig_.run(rig_.log->aborted_transactions(start, end))) {
      EXPECT_TRUE(found.emplace(one.first_offset, one.producer_id.value()).second) << "twice";
    }
    EXPECT_EQ(found, aborted) << "from " << start.value() << " to " << end.value();

    offset stable = end;
    for (const auto& [id, first] : expected.first_of_open) {
      if (expected.last_offset.at(id) >= start) stable = std::min(stable, std::max(first, start));
    }
    if (expected.first_of_open.empty()) {
      EXPECT_EQ(rig_.log->last_stable_offset(), end);
    } else {
      EXPECT_LE(rig_.log->last_stable_offset(), stable);
    }

    for (const auto& [id, sequence] : expected.last_sequence) {
      const auto* producer = rig_.log->producers().find(producer_id(id));
      // Of one whose records are all deleted nothing needs to be known; but nothing wrong.
      if (producer == nullptr || producer->batch_count == 0) {
        EXPECT_LT(expected.last_offset.at(id), start) << "producer " << id;
      } else {
        EXPECT_EQ(producer->last_sequence(), sequence) << "producer " << id;
      }
    }
    for (const producer_description& one : rig_.log->describe_producers()) {
      EXPECT_TRUE(one.last_sequence < 0 || expected.last_sequence.contains(one.producer_id.value()))
          << "nothing of producer " << one.producer_id.value() << " is left";
    }
    check_times(start);
  }

  void check_times(offset start) {
    const std::int64_t asked = now_ms_ - static_cast<std::int64_t>(random_.between(0, 40));
    std::optional<offset> first;
    for (auto i = static_cast<std::size_t>(start.value()); i < log_.size() && !first; ++i) {
      if (log_[i].timestamp_ms >= asked) first = offset(static_cast<std::int64_t>(i));
    }
    const auto found = rig_.run(rig_.log->offset_for_timestamp(asked));
    ASSERT_TRUE(found);
    EXPECT_EQ(found->has_value(), first.has_value());
    if (*found && first) EXPECT_EQ((*found)->offset, *first);
  }

  log_rig& rig_;
  sim::random_source& random_;
  std::vector<written> log_;
  /// What the log must come to, whatever it was doing when it ended.
  std::size_t least_ = 0;
  std::int64_t now_ms_ = 1'700'000'000'000;
};

TEST(LogModel, AgreesWithTheLogAfterEveryEnd) {
  const auto failed = [] { return ::testing::Test::HasFailure(); };
  sim::for_each_seed({.count = 150, .failed = failed}, [](sim::simulator& of) {
    log_rig rig(of.seed());
    rig.options.options.segment_bytes = 300 + of.random().next() % 2000;
    rig.options.options.index_interval_bytes = of.random().next() % 2 == 0 ? 1 : 300;
    rig.options.options.retention_ms = -1;
    modelled_log model(rig, of.random());
    for (int life = 0; life < 5 && !::testing::Test::HasFailure(); ++life) model.live();
  });
}

}  // namespace
}  // namespace moldau::storage::tests
