#include <memory>

#include <CLI/CLI.hpp>

#include "admin/cli/admin/access_commands.hpp"
#include "admin/cli/parser/tree.hpp"

namespace moldau::cli {

void tree::add_acl() {
  CLI::App& acl = add_folder("acl", "List, add and remove ACLs");
  const auto told = std::make_shared<acl_arguments>();
  CLI::App& list = add(acl, "list", "All ACLs, or those of a principal, or those that apply to a resource",
                       [this, told] { return acl_list(context_, *told); });
  CLI::App& grant = add(acl, "add", "Allow or deny operations", [this, told] { return acl_add(context_, *told); });
  CLI::App& revoke = add(acl, "remove", "Remove the ACLs that 'add' creates with the same arguments",
                         [this, told] { return acl_remove(context_, *told); });
  for (CLI::App* command : {&list, &grant, &revoke}) {
    command->add_option("principal", told->principal, "A user's name, or Type:name; '*' is every user")
        ->required(command != &list);
    repeated(command->add_option("-t,--topic", told->topics, "A topic; '*' is every topic"));
    repeated(command->add_option("-g,--group", told->groups, "A group; '*' is every group"));
    repeated(command->add_option("--transactional-id", told->transactional_ids, "A transactional id"));
    command->add_flag("--cluster", told->cluster, "The cluster");
    if (command == &list) continue;
    command->add_flag("--prefix", told->prefix, "The names are prefixes");
    repeated(command->add_option("--operation", told->operations,
                                 "Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs, "
                                 "ClusterAction, IdempotentWrite or All"));
    command->add_flag("--producer", told->producer, "Write, Describe and Create on the topics");
    command->add_flag("--consumer", told->consumer, "Read and Describe on the topics, and Read on the groups");
    command->add_flag("--deny", told->deny, "Deny instead of allow");
    command->add_option("--host", told->host, "The client's IP address")->capture_default_str();
  }
  revoke.add_flag("--all", told->all, "Every ACL of the principal");
}

void tree::add_quota() {
  CLI::App& quota =
      add_folder("quota", "List, set and remove limits on clients' bytes, request time, topic changes and connections");
  const auto told = std::make_shared<quota_arguments>();
  CLI::App& list = add(quota, "list", "All quotas, or those of a user, a client id or an address",
                       [this, told] { return quota_list(context_, *told); });
  CLI::App& set = add(quota, "set", "Set quotas", [this, told] { return quota_set(context_, *told); });
  CLI::App& remove = add(quota, "remove", "Remove quotas", [this, told] { return quota_remove(context_, *told); });
  for (CLI::App* command : {&list, &set, &remove}) {
    CLI::Option* user = command->add_option("--user", told->user, "A user's name");
    command->add_flag("--default-user", told->default_user, "Each user without a quota of its own")->excludes(user);
    CLI::Option* client_id = command->add_option("--client-id", told->client_id, "A client id");
    command->add_flag("--default-client-id", told->default_client_id, "Each client id without a quota of its own")
        ->excludes(client_id);
    CLI::Option* ip = command->add_option("--ip", told->ip, "A client's IP address");
    command->add_flag("--default-ip", told->default_ip, "Each address without a quota of its own")->excludes(ip);
  }
  set.add_option("quotas", told->quotas,
                 "producer_byte_rate=N, consumer_byte_rate=N, request_percentage=N or controller_mutation_rate=N; for "
                 "an address, connection_creation_rate=N")
      ->required();
  remove.add_option("names", told->quotas, "The quotas to remove; by default all");
}

}  // namespace moldau::cli
