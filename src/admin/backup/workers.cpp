#include "admin/backup/workers.hpp"

#include <utility>

namespace moldau::backup {

result<client::outcomes<topic_partition, client::listed_offset>> list_offsets(const surroundings& with,
                                                                              const std::vector<topic_partition>& of,
                                                                              client::offset_spec which,
                                                                              client::isolation level) {
  std::map<topic_partition, client::offset_spec> asked;
  for (const topic_partition& one : of) asked.emplace(one, which);
  return with.wait_for_all(with.admin.list_offsets(std::move(asked), level));
}

}  // namespace moldau::backup
