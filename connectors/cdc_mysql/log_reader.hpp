#pragma once

#include <memory>

#include "binlog_options.hpp"
#include "cdc/core/change_reader.hpp"

namespace moldau::connectors::cdc::mysql {

/// Turns the binary log into records, from `offset` on. `options` must outlive the reader.
/// Errors: `position_lost` if the server no longer has that part of its log.
[[nodiscard]] result<std::unique_ptr<change_reader>> open_log_reader(const capture_setup& setup,
                                                                     const binlog_options& options, const value& offset,
                                                                     record_writer& to);

}  // namespace moldau::connectors::cdc::mysql
