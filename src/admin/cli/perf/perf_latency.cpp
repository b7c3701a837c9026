#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <cstring>
#include <mutex>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_clock.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/io/io_thread.hpp"
#include "admin/cli/perf/perf.hpp"
#include "moldau/client/consumer.hpp"
#include "moldau/client/producer.hpp"

namespace moldau::cli {

namespace {

/// At the beginning of each value: whose record it is, and when it was due.
struct stamp {
  std::int64_t run = 0;
  std::int64_t due_ns = 0;
};

/// Waits, counted from when a record was due: one that leaves late because those before it were slow is late too.
class waits {
 public:
  explicit waits(std::uint64_t warm_up) : warm_up_(warm_up) {}

  void add(std::int64_t due_ns) {
    const std::int64_t now = io::steady_ns();
    if (seen_.fetch_add(1) + 1 <= warm_up_) return;
    if (first_ns_ == 0) first_ns_ = now;
    last_ns_ = now;
    latency_.add(now - due_ns);
  }
  void fail(const error& why) {
    const std::lock_guard held(mutex_);
    if (!failure_) failure_ = why;
    failed_ = true;
  }

  [[nodiscard]] std::uint64_t seen() const { return seen_; }
  [[nodiscard]] bool has_failed() const { return failed_; }
  [[nodiscard]] std::optional<error> failure() {
    const std::lock_guard held(mutex_);
    return failure_;
  }
  // When nobody adds any more.
  [[nodiscard]] const histogram& latency() const { return latency_; }
  [[nodiscard]] double seconds() const { return static_cast<double>(last_ns_ - first_ns_) / 1e9; }

 private:
  const std::uint64_t warm_up_;
  std::atomic<std::uint64_t> seen_ = 0;
  std::int64_t first_ns_ = 0;
  std::int64_t last_ns_ = 0;
  histogram latency_;
  std::atomic<bool> failed_ = false;
  std::mutex mutex_;
  std::optional<error> failure_;
};

struct both_options {
  client::producer_options producer;
  /// Nothing where no consumer is waited for.
  std::optional<client::consumer_options> consumer;
};

result<both_options> options_of(const context& in, const perf_arguments& told, bool to_consumer) {
  MOLDAU_TRY_ASSIGN(auto sending, perf::producer_properties(in, told));
  sending.try_emplace("linger.ms", "0");
  both_options out;
  options_reader reader;
  reader.read(sending, out.producer);
  if (to_consumer) {
    MOLDAU_TRY_ASSIGN(auto receiving, in.client_properties());
    receiving.try_emplace("enable.auto.commit", "false");
    reader.read(receiving, out.consumer.emplace());
  }
  MOLDAU_TRY(reader.finish());
  return out;
}

result<client::consumer> make_consumer(client::consumer_options options, const std::string& topic) {
  MOLDAU_TRY_ASSIGN(auto out, client::consumer::make(std::move(options)));
  MOLDAU_TRY_ASSIGN(const auto ids, out.partitions_of(topic).get());
  std::vector<topic_partition> partitions;
  for (const partition_id id : ids) partitions.push_back({topic, id});
  MOLDAU_TRY_ASSIGN(auto ends, out.end_offsets(std::move(partitions)).get());
  MOLDAU_TRY(out.assign(std::move(ends)).get());
  // The first fetch is under way before anything is sent.
  MOLDAU_TRY(out.poll(std::chrono::milliseconds(100)).get());
  return out;
}

void read(client::consumer& from, std::int64_t run, waits& into, const std::function<bool()>& enough) {
  while (!enough()) {
    const auto got = from.poll(std::chrono::milliseconds(100)).get();
    if (!got) return into.fail(got.error());
    for (const client::record_batch& batch : got->batches) {
      for (const record_view& record : batch) {
        stamp of;
        if (!record.value || record.value->size() < sizeof of) continue;
        std::memcpy(&of, record.value->data(), sizeof of);
        if (of.run == run) into.add(of.due_ns);
      }
    }
  }
}

result<client::producer> make_producer(client::producer_options options, waits& acknowledged) {
  // The tag is when the record was due.
  options.on_delivery = [&acknowledged](const client::delivery_report& done) {
    if (done.error != nullptr) {
      acknowledged.fail(*done.error);
    } else {
      acknowledged.add(static_cast<std::int64_t>(done.tag));
    }
  };
  return client::producer::make(std::move(options));
}

/// Sends at the rate; how many.
result<std::uint64_t> send_all(client::producer& to, const perf_arguments& told, std::int64_t run, double rate,
                               std::uint64_t total, const waits& watched, const std::function<bool()>& interrupted) {
  io::progress work("measuring");
  const perf::pace pace(rate, io::steady_ns());
  std::string value(std::max(told.record_size, sizeof(stamp)), 'x');
  std::uint64_t sent = 0;
  while (sent < total && !interrupted() && !watched.has_failed()) {
    pace.wait_for(sent, interrupted);
    const stamp of{.run = run, .due_ns = pace.due_ns(sent)};
    std::memcpy(value.data(), &of, sizeof of);
    MOLDAU_TRY(
        to.send({.topic = told.topics.front(), .value = as_bytes(value)}, static_cast<std::uint64_t>(of.due_ns)));
    ++sent;
    work.show(sent, total, sent);
  }
  MOLDAU_TRY(to.flush().get());
  return sent;
}

/// So many records, or what is due within the time, whichever is less; of ten seconds where nothing was said.
std::uint64_t total_of(const perf_arguments& told, double rate) {
  const auto within = static_cast<std::uint64_t>(rate * told.duration.value_or(10));
  if (!told.records) return within;
  return told.duration ? std::min(*told.records, within) : *told.records;
}

}  // namespace

int perf_latency(const context& in, const perf_arguments& told) {
  const double rate = told.throughput.value_or(1'000);
  const std::uint64_t total = total_of(told, rate);
  const std::uint64_t warm_up = told.warm_up.value_or(std::min(total / 5, static_cast<std::uint64_t>(rate)));
  if (total <= warm_up) return report_usage("nothing was measured: all records belonged to the warm-up");
  const bool to_consumer = told.to == "consumer";
  if (to_consumer && told.record_size < sizeof(stamp)) {
    return report_usage("--record-size must be at least 16: each record carries the time when it was sent");
  }
  auto options = options_of(in, told, to_consumer);
  if (!options) return report(options.error());
  if (options->producer.acks == client::acks::none && !to_consumer) {
    return report_usage("with acks=0 there is no acknowledgement to wait for: use --to consumer");
  }
  if (auto there = perf::ensure_topic(options->producer.client, told, told.topics.front()); !there) {
    return report(in, there.error());
  }

  std::atomic<bool> interrupted = false;
  const io::on_interrupt stop([&] {
    io::let_next_interrupt_end();
    interrupted = true;
  });
  const std::int64_t run = io::wall_ms() ^ io::steady_ns();
  waits acknowledged(warm_up);
  waits received(warm_up);
  waits& watched = to_consumer ? received : acknowledged;
  std::optional<client::consumer> from;
  if (options->consumer) {
    auto made = make_consumer(*std::move(options->consumer), told.topics.front());
    if (!made) return report(in, made.error(), "consuming");
    from.emplace(*std::move(made));
  }
  result<std::uint64_t> sent = 0;
  std::atomic<std::uint64_t> wanted = total;
  std::atomic<std::int64_t> give_up_ns = INT64_MAX;
  {
    auto to = make_producer(std::move(options->producer), acknowledged);
    if (!to) return report(to.error());
    std::optional<io::background> reader;
    if (from) {
      reader.emplace([&] {
        read(*from, run, received,
             [&] { return received.seen() >= wanted || acknowledged.has_failed() || io::steady_ns() >= give_up_ns; });
      });
    }
    sent = send_all(*to, told, run, rate, total, watched, [&] { return interrupted.load(); });
    wanted = sent.value_or(0);
    give_up_ns = io::steady_ns() + in.timeout_ms * 1'000'000;
  }
  if (!sent) return report(in, sent.error(), "producing");
  if (const auto failure = acknowledged.failure()) return report(in, *failure, "producing");
  if (const auto failure = received.failure()) return report(in, *failure, "consuming");
  if (watched.seen() < *sent) {
    return report(in, {errc::timed_out, fmt::format("only {} of {} records came back", watched.seen(), *sent)});
  }
  const std::uint64_t counted = watched.latency().count();
  if (counted == 0) return report_usage("nothing was measured: it was stopped during the warm-up");
  perf::print(in,
              {.records = counted,
               .bytes = counted * told.record_size,
               .seconds = watched.seconds(),
               .latency = &watched.latency()},
              {{"to", told.to}, {"sent", *sent}});
  return exit_ok;
}

}  // namespace moldau::cli
