#include "admin/copy/log/log_reader.hpp"

#include "admin/copy/messages.hpp"

namespace moldau::copy {

rt::task<result<std::vector<std::byte>>> log_reader::read_batches(cursor& at, offset until) {
  const offset from = at.next;
  MOLDAU_CO_TRY_ASSIGN(const fetched_batches got, co_await fetch(from, until));
  std::vector<std::byte> out;
  MOLDAU_CO_TRY(take_committed(got, at, until, out));
  at.is_at_end = at.next >= got.readable_end;
  if (at.next > from || at.is_at_end) co_return out;
  co_return fail(errc::corrupt_message, name_of(partition_) + ": a fetch has returned no whole batch");
}

rt::task<result<void>> log_reader::scan_once(cursor& at, offset until, record_visitor visit) {
  const offset from = at.next;
  MOLDAU_CO_TRY_ASSIGN(const auto batches, co_await read_batches(at, until));
  wire::codec_context codecs;
  co_return for_each_record(batches, codecs, [&](const record_view& record) {
    if (record.offset >= from) visit(record);
  });
}

rt::task<result<offset>> log_reader::scan(offset from, offset until, record_visitor visit) {
  cursor at(from);
  while (at.next < until && !at.is_at_end) MOLDAU_CO_TRY(co_await scan_once(at, until, visit));
  co_return at.next;
}

rt::task<result<log_reader::record_count>> log_reader::count(offset from, offset until) {
  std::uint64_t records = 0;
  cursor at(from);
  while (at.next < until && !at.is_at_end) {
    MOLDAU_CO_TRY_ASSIGN(const auto batches, co_await read_batches(at, until));
    wire::batch_iterator walk(batches);
    for (auto batch = walk.next(); batch && *batch; batch = walk.next())
      records += static_cast<std::uint64_t>((*batch)->record_count().value_or(1));
  }
  co_return record_count{records, at.has_gap};
}

}  // namespace moldau::copy
