# Health checks for Argo CD; see docs/deploy/gitops.md. This is a merge patch, not a complete ConfigMap:
#
#   kubectl patch configmap argocd-cm -n argocd --type merge --patch-file deploy/gitops/argocd-cm.yaml
#
# The scripts do not use Lua's string library, because Argo CD provides it only with useOpenLibs.
data:
  resource.customizations.health.gantry.rs_RocketMQCluster: |
    local status, conditions = obj.status or {}, {}
    for _, condition in ipairs(status.conditions or {}) do
      conditions[condition.type] = condition
    end
    local ready, stuck = conditions.Ready, conditions.Stuck

    local function result(health, condition)
      return { status = health, message = condition.reason .. ": " .. (condition.message or "") }
    end
    local function is(condition, value)
      return condition ~= nil and condition.status == value
    end

    if ready == nil then
      return { status = "Progressing", message = "waiting for the operator" }
    end
    -- This condition has the current generation even while the operator has steps left.
    if is(stuck, "True") and stuck.observedGeneration == obj.metadata.generation then
      return result("Degraded", stuck)
    end
    if status.observedGeneration ~= obj.metadata.generation then
      return { status = "Progressing", message = "the operator has not finished applying the manifest" }
    end
    if is(conditions.SpecAccepted, "False") then
      return result("Degraded", conditions.SpecAccepted)
    end
    -- Paused and stopped clusters are not Suspended: a sync would wait for them, and block the sync that resumes them.
    if ready.status == "True" then
      return result("Healthy", ready)
    end
    if ready.reason == "Degraded" or ready.reason == "Unavailable" then
      return result("Degraded", ready)
    end
    return result("Progressing", ready)
  resource.customizations.health.gantry.rs_RocketMQTopic: &document |
    local faults = { Blocked = true, Conflict = true, Drift = true, Invalid = true, NotAllowed = true }
    local status = obj.status or {}
    for _, condition in ipairs(status.conditions or {}) do
      if condition.type == "Ready" and status.observedGeneration == obj.metadata.generation then
        local health = "Progressing"
        if condition.status == "True" then
          health = "Healthy"
        elseif faults[condition.reason] then
          health = "Degraded"
        end
        return { status = health, message = condition.reason .. ": " .. (condition.message or "") }
      end
    end
    return { status = "Progressing", message = "waiting for the operator" }
  resource.customizations.health.gantry.rs_RocketMQConsumerGroup: *document
  resource.customizations.health.gantry.rs_RocketMQUser: *document
