# Local volumes are host directories that are bound when a pod is scheduled. They are provisioned statically, as on bare metal.

storage_classes() {
  kubectl create -f - >/dev/null <<'Y'
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: expandable}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: movable}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
Y
}

# volumes COUNT SIZE: provides COUNT free volumes per node and class. Expandable volumes have 1Gi, so that PVCs can outgrow them.
# Movable volumes are accessible from all nodes, like network storage. Released volumes are wiped and reused.
volumes() {
  local count=$1 size=$2 name phase i class free k released=()
  local -A taken=() available=()
  while read -r name phase; do
    case $phase in
      Released) released+=("$name") ;;
      Available) taken[$name]=1; available[${name%-*}]=$((${available[${name%-*}]:-0} + 1)) ;;
      *) [ -z "$name" ] || taken[$name]=1 ;;
    esac
  done <<<"$(kubectl get pv -o jsonpath='{range .items[*]}{.metadata.name}{" "}{.status.phase}{"\n"}{end}')"
  [ ${#released[@]} = 0 ] || kubectl delete pv "${released[@]}" >/dev/null
  for name in "${released[@]}"; do rm -rf "$run/volumes/$name"; done

  for i in $(nodes); do for class in local expandable movable; do
    free=${available[$class-$i]:-0} k=0
    while [ "$free" -lt "$count" ]; do
      name=$class-$i-$k; k=$((k + 1))
      [ -z "${taken[$name]:-}" ] || continue
      mkdir -p "$run/volumes/$name"
      if [ $class = expandable ]; then volume "$name" $class "$i" 1Gi; else volume "$name" $class "$i" "$size"; fi
      free=$((free + 1))
    done
  done; done >"$run/volumes.yaml"
  # To validate, kubectl parses the API's schema again for each volume.
  [ ! -s "$run/volumes.yaml" ] || kubectl create --validate=false -f "$run/volumes.yaml" >/dev/null
}
volume() { # NAME CLASS NODE SIZE
  local nodes=node$3
  [ "$2" != movable ] || nodes=$(nodes | sed 's/^/node/' | paste -sd,)
  cat <<Y
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: $1, labels: {class: $2, node: node$3}}
spec:
  capacity: {storage: $4}
  accessModes: [ReadWriteOnce]
  persistentVolumeReclaimPolicy: Retain
  storageClassName: $2
  local: {path: $run/volumes/$1}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [$nodes]}]}]}}
Y
}

# Simulates a storage driver's volume expansion: updates the volume, then marks the PVC as waiting for the file system resize.
# Skips a PVC that the kubelet has updated in the meantime.
resize() {
  local namespace claim volume wanted has version
  kubectl get pvc -A -o jsonpath='{range .items[?(@.spec.storageClassName=="expandable")]}{.metadata.namespace}{" "}{.metadata.name}{" "}{.spec.volumeName}{" "}{.spec.resources.requests.storage}{" "}{.status.capacity.storage}{" "}{.metadata.resourceVersion}{" "}{.status.conditions[*].type}{"\n"}{end}' |
    while read -r namespace claim volume wanted has version pending; do
      [ -n "${version:-}" ] && [ "$wanted" != "$has" ] && [ -z "$pending" ] || continue
      kubectl patch pv "$volume" -p "{\"spec\": {\"capacity\": {\"storage\": \"$wanted\"}}}" >/dev/null
      kubectl patch pvc -n "$namespace" "$claim" --subresource=status -p "{\"metadata\": {\"resourceVersion\": \"$version\"},
        \"status\": {\"conditions\": [{\"type\": \"FileSystemResizePending\", \"status\": \"True\", \"lastTransitionTime\": \"$(date -u +%FT%TZ)\"}]}}" >/dev/null || true
    done
}
