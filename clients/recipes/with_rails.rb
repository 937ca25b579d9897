# Writes rows until it is ended, and goes on after each error. PrintedClients runs this.
require "active_record"
require "yaml"

# The password is in PGPASSWORD. PrintedClients puts its own servers in place of these hosts and ports.
ActiveRecord::Base.establish_connection(YAML.safe_load(<<~YAML)["production"])
  production:
    adapter: postgresql
    database: app
    username: app
    host: db1,db2,db3
    port: "5432,5432,5432"
    target_session_attrs: read-write
    connect_timeout: 2
    tcp_user_timeout: 6000
    keepalives_idle: 2
    keepalives_interval: 1
YAML

class Followed < ActiveRecord::Base
  self.table_name = "followed"
end

loop do
  begin
    ActiveRecord::Base.connection_pool.with_connection { Followed.create!(client: "rails") }
  rescue ActiveRecord::ActiveRecordError => error
    warn error
  end
  sleep 0.05
end
