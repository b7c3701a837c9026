#include "connect/group/local_group.hpp"

#include <gtest/gtest.h>

namespace moldau::connect {
namespace {

TEST(LocalGroup, TellsWorkersOnOtherMachinesByTheirClientIds) {
  EXPECT_TRUE(is_worker_on("east", worker_client_id("localhost:8083", "east")));
  EXPECT_FALSE(is_worker_on("east", worker_client_id("localhost:8083", "west")));
  for (const char* id : {"connect-east:8084", "connect-127.0.0.1:8084", "shop-connect-localhost:8084"}) {
    EXPECT_TRUE(is_worker_on("east", id)) << id;
  }
  for (const char* id : {"connect-west:8083", "connect-north-east:8083", "connect-192.0.2.7:8083", "shop"}) {
    EXPECT_FALSE(is_worker_on("east", id)) << id;
  }
}

}  // namespace
}  // namespace moldau::connect
