#include "bench/raw/relay_node.hpp"

#include <sys/epoll.h>

#include <algorithm>
#include <span>
#include <utility>

#include "core/bytes/endian.hpp"
#include "core/wire/protocol/api_keys.hpp"
#include "core/wire/record_batch.hpp"

namespace moldau::bench {

namespace protocol = wire::protocol;
using std::chrono::steady_clock;

namespace {

/// An idle node looks this often for fetches whose wait is over.
constexpr int idle_check_ms = 100;

}  // namespace

relay_node::relay_node(const bare_cluster& cluster, const std::string& log_path)
    : cluster_(cluster),
      epoll_(::epoll_create1(EPOLL_CLOEXEC)),
      log_(log_path),
      partitions_(static_cast<std::size_t>(cluster.partitions)) {
  epoll_event event{.events = EPOLLIN, .data = {.fd = listener_.fd}};
  if (::epoll_ctl(epoll_, EPOLL_CTL_ADD, listener_.fd, &event) != 0) give_up("cannot watch the listener");
}

void relay_node::run() {
  std::array<epoll_event, 256> events;
  for (;;) {
    const int count = ::epoll_wait(epoll_, events.data(), static_cast<int>(events.size()), idle_check_ms);
    for (const epoll_event& event : std::span(events).first(static_cast<std::size_t>(std::max(count, 0)))) {
      if (event.events != EPOLLOUT) handle_input(event.data.fd);
    }
    // Forward first, so that the followers sync while this node does.
    committed_ = synced_;
    for (auto& [fd, each] : followers_) {
      each.flush();
      if (each.is_closed()) give_up("the connection to a follower has failed");
      committed_ = std::min(committed_, each.synced);
    }
    respond_to_clients();
    sync_and_report();
  }
}

void relay_node::handle_input(int fd) {
  if (fd == listener_.fd) {
    const int accepted = ::accept(listener_.fd, nullptr, nullptr);
    clients_.try_emplace(accepted, accepted, epoll_);
  } else if (leaders_.contains(fd)) {
    leader& from = leaders_.at(fd);
    const std::size_t size = from.receive(log_.prepare());
    log_.commit(size);
    from.received += size;
  } else if (followers_.contains(fd)) {
    follower& from = followers_.at(fd);
    // Several reports may have arrived, of which the last may be incomplete.
    std::array<std::byte, 64 * sizeof(position)> reports;
    for (const std::byte each : std::span(reports).first(from.receive(reports))) {
      from.report[from.report_received++] = each;
      if (from.report_received < from.report.size()) continue;
      from.synced = bytes::load_be<position>(from.report.data());
      from.report_received = 0;
    }
  } else {
    client& from = clients_.at(fd);
    for (const shared_bytes& frame : from.receive_frames()) handle_request(from, frame);
  }
}

void relay_node::handle_request(client& from, const shared_bytes& frame) {
  // Responses keep the order of their requests.
  if (from.fetch) complete_fetch(from, false);
  wire::reader body(frame.view());
  protocol::request_header header = decode_header(frame, body);
  switch (static_cast<protocol::api_key>(header.request_api_key)) {
    case protocol::api_key::produce: {
      const auto response = append(decode_body<protocol::produce_request>(body, header), frame);
      from.responses.push_back({encode_response(header, response).head, appended_});
      break;
    }
    case protocol::api_key::fetch: {
      auto request = decode_body<protocol::fetch_request>(body, header);
      const auto deadline = steady_clock::now() + std::chrono::milliseconds(request.max_wait_ms);
      from.fetch = held_fetch{frame, std::move(header), std::move(request), deadline};
      break;
    }
    default:
      from.responses.push_back({respond_to_setup(cluster_, header, body).head});
  }
}

relay_node::partition& relay_node::partition_at(partition_id id) {
  if (id.value() < 0 || id.value() >= cluster_.partitions) give_up("a client names an unknown partition");
  return partitions_[static_cast<std::size_t>(id.value())];
}

protocol::produce_response relay_node::append(const protocol::produce_request& request, const shared_bytes& frame) {
  if (request.acks != -1) give_up("the relay supports only acks=all");
  protocol::produce_response response;
  for (const auto& topic : request.topic_data) {
    auto& topic_response = response.responses.emplace_back();
    topic_response.name = topic.name;
    topic_response.topic_id = topic.topic_id;
    for (const auto& data : topic.partition_data) {
      const auto batch = wire::first_batch(data.records.bytes());
      if (!batch || batch->size_bytes() != data.records.size() || !batch->is_crc_ok()) give_up("a batch is corrupt");
      partition& to = partition_at(data.index);
      auto& partition_response = topic_response.partition_responses.emplace_back();
      partition_response.index = data.index;
      partition_response.base_offset = to.next_offset;

      shared_bytes stored = frame.slice(batch->bytes());
      wire::set_base_offset(stored.writable(), to.next_offset);
      wire::set_leader_epoch(stored.writable(), leader_epoch(0));
      to.next_offset = batch->next_offset();
      log_.append(stored);
      appended_ += stored.size();
      for (auto& [fd, each] : followers_) each.enqueue(stored);
      to.batches.push_back({std::move(stored), appended_});
    }
  }
  return response;
}

void relay_node::complete_fetch(client& from, bool may_wait) {
  const held_fetch& fetch = *from.fetch;
  protocol::fetch_response response;
  // The batches of each partition that has some. An external field's id is its index here.
  std::vector<std::vector<shared_bytes>> records;
  for (const auto& topic : fetch.request.topics) {
    auto& topic_response = response.responses.emplace_back();
    topic_response.topic = topic.topic;
    topic_response.topic_id = topic.topic_id;
    for (const auto& wanted : topic.partitions) {
      auto& batches = partition_at(wanted.partition).batches;
      while (!batches.empty() && wire::batch_view(batches.front().bytes).next_offset() <= wanted.fetch_offset) {
        batches.pop_front();
      }
      if (!batches.empty() && wire::batch_view(batches.front().bytes).base_offset() > wanted.fetch_offset) {
        give_up("the relay serves only one consumer, which can't seek back");
      }
      std::vector<shared_bytes> found;
      std::size_t size = 0;
      for (const stored_batch& batch : batches) {
        const bool fits = size == 0 || std::cmp_less_equal(size + batch.bytes.size(), wanted.partition_max_bytes);
        if (batch.end > committed_ || !fits) break;
        size += batch.bytes.size();
        found.push_back(batch.bytes);
      }
      auto& partition_response = topic_response.partitions.emplace_back();
      partition_response.partition_index = wanted.partition;
      // A lower bound is enough for a consumer.
      partition_response.high_watermark =
          found.empty() ? wanted.fetch_offset : wire::batch_view(found.back()).next_offset();
      partition_response.last_stable_offset = partition_response.high_watermark;
      partition_response.log_start_offset = offset(0);
      partition_response.records =
          found.empty() ? wire::records_field(bytes_view()) : wire::records_field::external(size, records.size());
      if (!found.empty()) records.push_back(std::move(found));
    }
  }
  if (records.empty() && may_wait) return;

  const encoded_response encoded = encode_response(fetch.header, response);
  std::size_t at = 0;
  for (const wire::splice& splice : encoded.splices) {
    from.responses.push_back({encoded.head.slice(at, splice.position - at)});
    for (shared_bytes& batch : records[splice.id]) from.responses.push_back({std::move(batch)});
    at = splice.position;
  }
  from.responses.push_back({encoded.head.slice(at, encoded.head.size() - at)});
  from.fetch.reset();
}

void relay_node::respond_to_clients() {
  for (auto& [fd, each] : clients_) {
    if (each.fetch) complete_fetch(each, steady_clock::now() < each.fetch->deadline);
    for (; !each.responses.empty() && each.responses.front().awaited <= committed_; each.responses.pop_front()) {
      each.enqueue(std::move(each.responses.front().bytes));
    }
    each.flush();
  }
  std::erase_if(clients_, [](const auto& entry) { return entry.second.is_closed(); });
}

void relay_node::sync_and_report() {
  log_.sync();
  synced_ = appended_;
  for (auto& [fd, each] : leaders_) {
    if (each.reported != each.received) {
      each.reported = each.received;
      shared_bytes report = shared_bytes::allocate(sizeof(position));
      bytes::store_be(report.writable().data(), each.reported);
      each.enqueue(std::move(report));
    }
    each.flush();
    if (each.is_closed()) give_up("the connection to a leader has failed");
  }
}

}  // namespace moldau::bench
