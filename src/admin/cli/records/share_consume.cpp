#include "admin/cli/records/share_consume.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <span>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_pipe.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/records/lock_renewer.hpp"
#include "admin/cli/records/share_skips.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/share_consumer.hpp"

namespace moldau::cli {
namespace {

/// Empty if all options can be honoured.
std::string share_usage_mistake(const consume_arguments& told) {
  const auto set_on_group = [&](std::string_view option, std::string_view setting) {
    return fmt::format("{} can't be used with --share: it is the group's setting. Run: moldau config set group {} {}",
                       option, told.group.value_or(""), setting);
  };
  if (told.from) return set_on_group("-o", "share.auto.offset.reset=earliest");
  if (told.committed_only) return set_on_group("--committed", "share.isolation.level=read_committed");
  if (told.exit_at_end) return "-e can't be used with --share: a member doesn't learn where a queue ends. Use -c";
  return {};
}

/// A member would wait for a missing cluster or topic for ever.
result<client::admin> connect_to_share_topics(const context& in, const std::vector<std::string>& topics) {
  MOLDAU_TRY_ASSIGN(auto options, in.client_options());
  MOLDAU_TRY_ASSIGN(auto admin, client::admin::make(std::move(options)));
  MOLDAU_TRY_ASSIGN(const auto described, admin.describe_topics(topics).get());
  for (const auto& [name, topic] : described) MOLDAU_TRY(topic);
  return admin;
}

result<void> print_shared(client::share_consumer& consumer, const consume_arguments& told, record_text& text,
                          share_skip_watch& skips, const std::atomic<bool>& interrupted) {
  std::uint64_t left = told.count.value_or(UINT64_MAX);
  const bool is_pipe = io::is_output_pipe();
  lock_renewer renewer(consumer);
  while (left > 0 && !interrupted) {
    skips.check();
    MOLDAU_TRY_ASSIGN(const auto polled, consumer.poll(std::chrono::milliseconds(500)).get());
    const auto records = std::span(polled.records).first(std::min<std::uint64_t>(left, polled.records.size()));
    MOLDAU_TRY(renewer.hold_during(polled.records, [&]() -> result<void> {
      std::string lines;
      for (const client::share_record& record : records) {
        MOLDAU_TRY(text.append(lines, record.topic, record.partition, record, record.delivery_count));
      }
      MOLDAU_TRY(io::write_out(lines));
      MOLDAU_TRY(io::flush_out());
      return is_pipe ? io::await_pipe_reader(interrupted) : result<void>();
    }));
    // Only records that have reached their reader are accepted; closing releases the others.
    for (const client::share_record& record : records) {
      consumer.accept(record);
      skips.mark_printed(record);
    }
    left -= records.size();
  }
  return {};
}

}  // namespace

int consume_shared(const context& in, const consume_arguments& told, record_text& text) {
  if (const std::string mistake = share_usage_mistake(told); !mistake.empty()) return report_usage(mistake);
  auto properties = in.client_properties();
  if (!properties) return report(properties.error());
  if (properties->contains("group.id")) return report_usage("-X group.id has no effect here: use -g");
  if (properties->contains("share.acknowledgement.mode")) {
    return report_usage("-X share.acknowledgement.mode has no effect here: printed records are accepted");
  }
  (*properties)["group.id"] = told.group.value_or("");
  (*properties)["share.acknowledgement.mode"] = "explicit";
  properties->try_emplace("allow.auto.create.topics", "false");
  properties->try_emplace("fetch.max.bytes", bytes_within(in.timeout_ms));
  // A pipe's reader is a worker, which may buffer all that it finds there, and end after one job.
  if (io::is_output_pipe()) properties->try_emplace("max.poll.records", "1");
  if (told.count) {
    // A record that is acquired and not printed loses one of its deliveries.
    properties->try_emplace("max.poll.records", std::to_string(std::min<std::uint64_t>(*told.count, 500)));
  }
  auto options = client::share_consumer_options::from_properties(*properties);
  if (!options) return report(options.error());
  options->close_timeout_ms = in.timeout_ms;
  options->client.log = [](client::log_severity severity, std::string_view line) {
    if (severity >= client::log_severity::warn) io::note(std::string(line));
  };
  // Before the clients' threads start, so that the signals are held back on them too.
  std::atomic<bool> begun = false;
  std::atomic<bool> interrupted = false;
  const io::on_interrupt stop([&] {
    if (!begun) io::end_interrupted();
    io::let_next_interrupt_end();
    interrupted = true;
  });
  if (auto opened = text.open_schemas(in); !opened) return report(opened.error());
  auto admin = connect_to_share_topics(in, told.topics);
  if (!admin) return report(in, admin.error());
  share_skip_watch skips(*admin, told.group.value_or(""), told.topics);
  skips.check_new_partitions();
  skips.check();
  auto consumer = client::share_consumer::make(*std::move(options));
  if (!consumer) return report(consumer.error());
  if (auto subscribed = consumer->subscribe(told.topics).get(); !subscribed) return report(subscribed.error());
  begun = true;
  const auto done = print_shared(*consumer, told, text, skips, interrupted);
  const auto closed = consumer->close().get();
  // A reader such as `head` that has seen enough is no failure.
  if (!done && done.error().code != errc::closed) return report(in, done.error(), "consuming");
  if (!closed) return report(in, closed.error(), "closing");
  return text.has_undecoded() ? exit_failed : exit_ok;
}

}  // namespace moldau::cli
