find_package(spdlog REQUIRED)
kvorum_library(net
  SOURCES client_output.cc client_port.cc client_session.cc client_session_memory.cc
          memory_guard.cc
          disk_thread.cc fault_caller.cc io_channel.cc
          io_thread.cc link_faults.cc listener.cc peer_link.cc peer_port.cc peer_secret.cc poller.cc
          prober.cc server.cc server_connections.cc socket.cc socket_transport.cc tls.cc
          descriptor_limit.cc
          certificate_check.cc dialer.cc tls_loader.cc
  DEPS base model store wire node front
  LIBS spdlog::spdlog fmt OpenSSL::SSL Threads::Threads
  TESTS client_memory_test.cc client_output_test.cc
        client_test.cc fault_test.cc front_test.cc io_thread_test.cc peer_link_test.cc
        peer_queue_test.cc test_node.cc tls_test.cc)
