# A Sidekiq client for tests/e2e/survival_harness.py, which describes the interface.
require "sidekiq"

Redis.silence_deprecations = true
Sidekiq.logger = Sidekiq::Logger.new($stderr, level: Logger::WARN)
nodes = ENV.fetch("PORTS").split(",").map { |port| { host: "127.0.0.1", port: port.to_i } }
Sidekiq.redis = ENV["ROUTE"] == "sentinel" ? { url: "redis://mymaster", sentinels: nodes } : nodes[0]

class RecordJob
  include Sidekiq::Worker
  sidekiq_options queue: ENV.fetch("NAME")

  def perform(number)
    sleep ENV.fetch("JOB_SECONDS").to_f
    File.write("done.log", "#{number}\n", mode: "a")
  end
end

if $PROGRAM_NAME == __FILE__
  exec "/usr/bin/sidekiq", "-r", __FILE__, "-c", "1", "-q", ENV["NAME"] if ARGV[0] == "work"
  $stdout.sync = true
  $stdin.each_line do |line|
    RecordJob.perform_async(line.to_i)
    puts "ok"
  rescue StandardError => error
    warn error.inspect
    puts "failed"
  end
end
