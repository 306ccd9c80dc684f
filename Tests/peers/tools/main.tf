# One resource of each kind, and services that state nothing, a little, and nearly everything.
# The provider itself adds digests, platforms, `CAP_` and zero durations, so the file states them, as it must for Docker.
terraform {
  required_providers {
    # conda-forge installs kreuzwerker/docker under this name.
    docker = { source = "registry.terraform.io/hashicorp/docker" }
  }
}

variable "image" {}
variable "architecture" {}
variable "port" {}
variable "greeting" {}

resource "docker_image" "box" {
  name         = var.image
  keep_locally = true
}

resource "docker_network" "cluster" {
  name   = "cluster"
  driver = "overlay"
}

resource "docker_network" "local" {
  name = "local"
  ipam_config {
    subnet  = "172.29.0.0/24"
    gateway = "172.29.0.1"
  }
}

resource "docker_volume" "data" {
  name = "data"
}

resource "docker_secret" "key" {
  name = "key"
  data = base64encode("key")
}

resource "docker_config" "settings" {
  name = "settings"
  data = base64encode("settings")
}

resource "docker_container" "bare" {
  name    = "bare"
  image   = docker_image.box.image_id
  command = ["sleep", "999"]
}

resource "docker_container" "full" {
  name        = "full"
  image       = docker_image.box.image_id
  command     = ["httpd", "-f", "-h", "/www"]
  env         = ["A=1"]
  restart     = "unless-stopped"
  init        = true
  memory      = 64
  memory_swap = 128
  cpu_shares  = 512
  dns_search  = ["example.test"]
  tmpfs       = { "/scratch" = "size=1m" }
  log_opts    = { max-size = "1m" }
  wait        = true
  capabilities {
    drop = ["CAP_MKNOD"]
  }
  healthcheck {
    test     = ["CMD", "true"]
    interval = "1s"
  }
  labels {
    label = "team"
    value = "shop"
  }
  ports {
    internal = 80
    external = var.port + 1000
  }
  networks_advanced {
    name    = docker_network.local.name
    aliases = ["site"]
  }
  volumes {
    volume_name    = docker_volume.data.name
    container_path = "/data"
  }
  mounts {
    type   = "tmpfs"
    target = "/cache"
  }
  ulimit {
    name = "nofile"
    soft = 1024
    hard = 2048
  }
  upload {
    file    = "/www/uploaded"
    content = "uploaded"
  }
}

resource "docker_service" "bare" {
  name = "bare"
  task_spec {
    container_spec {
      image       = docker_image.box.repo_digest
      command     = ["sleep", "999"]
      stop_signal = "SIGKILL"
    }
  }
}

resource "docker_service" "partial" {
  name = "partial"
  task_spec {
    container_spec {
      image       = docker_image.box.repo_digest
      command     = ["sleep", "999"]
      stop_signal = "SIGKILL"
      mounts {
        type   = "volume"
        source = "partial"
        target = "/data"
        volume_options {
          no_copy = false
        }
      }
    }
    resources {
      limits {
        memory_bytes = 67108864
      }
    }
    restart_policy {
      condition = "on-failure"
      delay     = "0s"
      window    = "0s"
    }
  }
  mode {
    global = true
  }
  update_config {
    monitor = "0s"
  }
  endpoint_spec {
    ports {
      target_port = 80
    }
  }
}

resource "docker_service" "full" {
  name = "full"
  labels {
    label = "team"
    value = "shop"
  }
  task_spec {
    container_spec {
      image             = docker_image.box.repo_digest
      command           = ["sh", "-c"]
      args              = ["echo $GREETING $(cat /run/secrets/key) $(cat /settings) > /site/index.html; exec httpd -f -h /site"]
      env               = { GREETING = var.greeting }
      hostname          = "site"
      dir               = "/www"
      user              = "0"
      groups            = ["100"]
      stop_signal       = "SIGKILL"
      stop_grace_period = "10s"
      sysctl            = { "net.core.somaxconn" = "512" }
      cap_drop          = ["MKNOD"]
      privileges {
        se_linux_context {
          disable = true
        }
      }
      mounts {
        type   = "tmpfs"
        target = "/site"
      }
      mounts {
        type      = "bind"
        source    = "/usr/share"
        target    = "/share"
        read_only = true
        bind_options {
          propagation = "rprivate"
        }
      }
      healthcheck {
        test     = ["CMD", "true"]
        interval = "1s"
      }
      hosts {
        host = "printer"
        ip   = "192.0.2.1"
      }
      dns_config {
        nameservers = ["127.0.0.1"]
        search      = ["example.test"]
      }
      secrets {
        secret_id   = docker_secret.key.id
        secret_name = docker_secret.key.name
        file_name   = "key"
      }
      configs {
        config_id   = docker_config.settings.id
        config_name = docker_config.settings.name
        file_name   = "/settings"
      }
    }
    resources {
      reservation {
        memory_bytes = 8388608
      }
    }
    restart_policy {
      condition    = "any"
      delay        = "5s"
      max_attempts = 3
      window       = "0s"
    }
    placement {
      constraints = ["node.role==manager"]
      prefs       = ["node.labels.zone"]
      platforms {
        os           = "linux"
        architecture = var.architecture
      }
    }
    networks_advanced {
      id      = docker_network.cluster.id
      aliases = ["site"]
    }
    log_driver {
      name    = "json-file"
      options = { max-size = "1m" }
    }
  }
  mode {
    replicated {
      replicas = 2
    }
  }
  update_config {
    parallelism       = 2
    monitor           = "1s"
    max_failure_ratio = "0.1"
    order             = "start-first"
  }
  rollback_config {
    parallelism = 1
  }
  endpoint_spec {
    ports {
      target_port    = 80
      published_port = var.port
    }
  }
  converge_config {
    delay = "1s"
  }
}
