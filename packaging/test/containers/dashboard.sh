# shellcheck shell=bash disable=SC2154 # containers.sh sets the variables.
# A real Prometheus for the test "kubernetes", and the queries of packaging/grafana on it.
DASHBOARD=$tests/../../grafana/pg_replica.json

# Scrapes the pods $2... of the cluster $1 with the labels that the chart's PodMonitor gives them.
start_prometheus() {
    local pod
    {
        echo "scrape_configs: [{job_name: pg_replica/$1, scrape_interval: 1s, static_configs: ["
        for pod in "${@:2}"; do echo "  {targets: ['$pod:8008'], labels: {namespace: shop, instance: $pod}},"; done
        echo "]}]"
    } >prometheus.yml
    prometheus --config.file prometheus.yml --storage.tsdb.path metrics --web.listen-address 127.0.0.1:9090 \
        >prometheus.out 2>&1 &
    prometheus=$! scraped_job=pg_replica/$1 scraped_since=$(date +%s)
}

# Prints the series of the query $1 since Prometheus began, with the values that Grafana gives the variables.
series_of() {
    local query=${1//\$namespace/.*}
    query=${query//\$job/$scraped_job}
    curl -sS --fail-with-body --noproxy '*' http://127.0.0.1:9090/api/v1/query_range -d step=1 \
        -d "start=$scraped_since" -d "end=$(date +%s)" --data-urlencode "query=${query//\$__range/1h}" |
        tee answer | jq -c '.data.result'
}
has_series() { series_of "$1" | jq -e 'length > 0' >/dev/null; }

# Whether the series of the panel $1 meet the condition $2 of jq.
panel_shows() {
    series_of "$(jq -r --arg title "$1" '.panels[] | select(.title == $title) | .targets[0].expr' "$DASHBOARD")" \
        2>/dev/null | jq -e "length > 0 and ($2)" >/dev/null
}

# After a failover from the node $1 to the node $2, and with a problem in check().
check_dashboard() {
    local query queries
    await "the dashboard counts the failover" panel_shows Failovers '.[0].values[-1][1] == "1"'
    await "the dashboard has the new primary" panel_shows Primary "max_by(.values[-1][0]).metric.node == \"$2\""
    await "the dashboard has the roles" panel_shows Roles "map({(.metric.node): [.values[][1]]}) | add |
        (.$1 | index(\"3\")) and .$2[-1] == \"3\" and (.$2 | index(\"1\"))"
    await "the dashboard has the lost node" panel_shows "Nodes with a problem" \
        "any(.metric.member == \"$1\" and any(.values[]; .[1] == \"1\"))"
    mapfile -t queries < <(jq -r '.panels[].targets[].expr,
        (.templating.list[].query | capture("^label_values\\((?<series>.*), \\w+\\)$").series)' "$DASHBOARD")
    [ ${#queries[@]} -ge 15 ] || fail "the dashboard has only ${#queries[@]} queries"
    for query in "${queries[@]}"; do await "series for $query" has_series "$query"; done
    kill "$prometheus"
}
