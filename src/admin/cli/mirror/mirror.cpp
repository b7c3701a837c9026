// `moldau mirror` without --keep-offsets: the options, the signals and the output.
#include "admin/cli/mirror/mirror.hpp"

#include <fmt/format.h>

#include <atomic>
#include <utility>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_clock.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "admin/cli/text/timestamps.hpp"
#include "admin/mirror/blocking.hpp"
#include "admin/mirror/service.hpp"
#include "admin/mirror/topics.hpp"

namespace moldau::cli {
namespace {

result<client::offset_spec> parse_mirror_start(const std::string& text) {
  if (text == "beginning" || text == "earliest") return client::offset_spec::earliest();
  if (text == "end" || text == "latest") return client::offset_spec::latest();
  if (!text.starts_with('@'))
    return fail(errc::invalid_argument, fmt::format("can't begin at '{}': write beginning, end or @time", text));
  MOLDAU_TRY_ASSIGN(const std::int64_t when, parse_timestamp(std::string_view(text).substr(1)));
  return client::offset_spec::at(when);
}

mirror::fetch_options make_fetch_options(const client::consumer_options& from) {
  const client::consumer_options usual;
  for (const auto& [name, is_set] :
       {std::pair("check.crcs", !from.check_crcs), std::pair("max.poll.records", from.poll_records_max != 0),
        std::pair("queued.max.messages.kbytes", from.prefetch_bytes_max != usual.prefetch_bytes_max)}) {
    if (is_set) io::note(fmt::format("the source's property {} has no effect on this mirror", name));
  }
  return {.isolation = from.isolation,
          .min_bytes = from.fetch_min_bytes,
          .max_wait_ms = from.fetch_max_wait_ms,
          .max_bytes = from.fetch_max_bytes,
          .partition_max_bytes = from.partition_fetch_max_bytes,
          .rack = from.rack};
}

result<mirror::service_options> make_plain_service_options(const mirror_arguments& told) {
  if (told.topics.empty() && told.patterns.empty())
    return fail(errc::invalid_argument, "say which topics: --topic NAME, or --regex '.*' for all");
  if (told.replication_factor == 0) return fail(errc::invalid_argument, "--replication-factor must be 1 or more");
  mirror::service_options out{.copied = {.topics = told.topics, .patterns = told.patterns, .excluded = told.excluded},
                              .replication_factor = told.replication_factor.value_or(0),
                              .refresh_interval_ms = told.refresh_ms,
                              .commit_interval_ms = told.commit_ms,
                              .runs_once = told.once};
  MOLDAU_TRY(copy::name_filter::make_preferring_names(out.copied));
  MOLDAU_TRY_ASSIGN(const client::offset_spec from, parse_mirror_start(told.from));
  out.plain = mirror::plain_options{.prefix = told.prefix, .group = told.group, .from = from, .restarts = told.restart};
  out.note = [](const std::string& line) { io::note(printable(line)); };
  return out;
}

void show_plain_progress(io::progress& bar, const mirror::plain_counts& counts, bool runs_once) {
  std::uint64_t records = 0;
  std::uint64_t lag = 0;
  for (const auto& [name, topic] : counts) {
    records += topic.records;
    lag += topic.lag;
  }
  bar.show(records, runs_once ? std::optional(records + lag) : std::nullopt, records,
           fmt::format(", {} {}", lag, runs_once ? "left" : "behind"));
}

void print_plain_counts(const context& in, const mirror::plain_counts& counts, double seconds) {
  io::clear_progress();
  if (in.output == output_form::json) {
    json topics = json::array();
    for (const auto& [name, of] : counts) {
      topics.push_back({{"topic", name},
                        {"copy", of.copy},
                        {"partitions", of.partitions},
                        {"records", of.records},
                        {"bytes", of.bytes},
                        {"already_there", of.already_there}});
    }
    print_json({{"seconds", seconds}, {"topics", std::move(topics)}});
    return;
  }
  table out({"TOPIC", "COPY", "PARTITIONS", "RECORDS", "BYTES", "ALREADY-THERE"});
  for (const auto& [name, of] : counts) {
    out.add({name, of.copy, std::to_string(of.partitions), std::to_string(of.records), std::to_string(of.bytes),
             std::to_string(of.already_there)});
  }
  fmt::print("{}", out.to_text());
}

}  // namespace

int mirror(const context& in, const mirror_arguments& told) {
  auto service = make_plain_service_options(told);
  if (!service) return report(service.error());
  auto clients = mirroring::mirror_options::make(in, told);
  if (!clients) return report(clients.error());
  mirror::plain_options& plain = *service->plain;
  plain.fetch = make_fetch_options(clients->source);
  plain.producer = std::move(clients->producer);
  mirror::site_options sites{clients->source.client, clients->destination.client, true};
  for (client::client_options* one : {&*sites.source, &sites.destination}) note_silence(*one, one->api_timeout_ms);

  // Before the clients' threads start, so that the signals are held back on them too. The second interrupt gives up
  // waiting for the destination, and the third ends the process.
  std::atomic<bool> has_started = false;
  std::atomic<int> interrupts = 0;
  const io::on_interrupt stop([&] {
    if (!has_started) io::end_interrupted();
    if (++interrupts >= 2) io::let_next_interrupt_end();
  });
  service->should_stop = [&] {
    // The first poll follows a successful start.
    has_started = true;
    return interrupts > 0;
  };
  plain.should_give_up = [&] { return interrupts >= 2; };
  io::progress bar("copying");
  if (io::is_terminal())
    plain.on_progress = [&](const mirror::plain_counts& now) { show_plain_progress(bar, now, told.once); };
  std::optional<mirror::plain_counts> counts;
  plain.on_end = [&](const mirror::plain_counts& last) { counts = last; };

  const std::int64_t began_ns = io::steady_ns();
  const auto done = mirror::run_blocking(sites, [&](mirror::site* source, mirror::site& destination) {
    return mirror::run_service(*source, destination, *service);
  });
  if (counts) print_plain_counts(in, *counts, static_cast<double>(io::steady_ns() - began_ns) / 1e9);
  return done ? exit_ok : report(done.error(), counts ? "copying" : "");
}

}  // namespace moldau::cli
