# Runs nginx and HAProxy with the configurations of docs/deploy/load-balancers.md. Only addresses and file names differ from that
# page. Sourced after cluster.sh, not run.
PATH=${GANTRY_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/gantry}/bin:$PATH:/usr/sbin

# NAME:PORT:TLS_PORT
nginx=nginx:7001:7441 haproxy=haproxy:7002:7442
# Two variations, for the extremes of other configurations: an nginx that opens a connection for each call, and an HAProxy that
# mixes the calls of all clients on its connections, as service meshes do.
unpooled=unpooled:7003:7443 shared=shared:7004:7444

# configuration LANGUAGE BALANCER: prints the page's code block in that language, with the balancer's ports.
configuration() {
  local port tls_port
  IFS=: read -r _ port tls_port <<< "$2"
  sed -n "/^\`\`\`$1\$/,/^\`\`\`\$/{/^\`\`\`/!p}" "$here/../../../docs/deploy/load-balancers.md" | sed -E "
    s/\*:8081/127.0.0.1:$port/; s/\*:8443/127.0.0.1:$tls_port/; s|/etc/ssl/private|$out|
    s/proxy-([12])\.example\.com:8081/127.0.0.1:808\1/; s/(:808([12]) .*port) 5557/\1 798\2/"
}

# start_balancer BALANCER COMMAND...: a user namespace takes away root, with which nginx would try to change its user. HAProxy
# sizes its tables by the limit on open files.
start_balancer() {
  prlimit --nofile=4096 unshare --user "${@:2}" > "$out/${1%%:*}.log" 2>&1 &
  wait_until owner "${1##*:}"
}

# start_nginx BALANCER [SED SCRIPT]
start_nginx() {
  local base=$out/${1%%:*}
  # By default these directories are in /var.
  local directories=({client_body,proxy,fastcgi,uwsgi,scgi}"_temp_path $base;")
  configuration nginx "$1" | sed -e "${2:-}" -e "/^http {/a ${directories[*]}" > "$base.conf"
  start_balancer "$1" nginx -e stderr -c "$base.conf" -g "daemon off; pid $base.pid;"
}

# start_haproxy BALANCER [SED SCRIPT]
start_haproxy() {
  configuration haproxy "$1" | sed "${2:-}" > "$out/${1%%:*}.cfg"
  start_balancer "$1" haproxy -f "$out/${1%%:*}.cfg"
}

# start_balanced SETTINGS: SETTINGS are those of the proxies, as a YAML mapping.
start_balanced() {
  cat "$here/balanced.yaml" - <<< "    config: $1" > "$out/balanced.yaml"
  start_gantry "$out/balanced.yaml"
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -addext subjectAltName=IP:127.0.0.1 \
    -keyout "$out/mq.key" -out "$out/mq.crt" 2> "$out/openssl.log"
  cat "$out"/mq.{crt,key} > "$out/mq.pem"

  start_nginx $nginx
  start_nginx $unpooled '/keepalive 64/d'
  start_haproxy $haproxy
  start_haproxy $shared 's/ send-proxy-v2//; /^backend/a http-reuse always'
}
